import CommandOutput
import Foundation
import RedlockCore
import RedlockNode

/// The state of `redlock watch`: the nodes and the locks as last seen, the latest events, and the rates. Pure.
struct WatchModel: Sendable {
    /// The latest sample. Before the first one, it has only the names of the nodes.
    private(set) var sample = WatchSample()
    /// The recent round-trip times by node name, oldest first. Nil stands for a sample without an answer.
    private(set) var roundTrips: [String: [Duration?]] = [:]
    /// The locks that some node stores, or did recently.
    private(set) var locks: [[UInt8]: WatchedLock] = [:]
    /// The recent events, oldest first.
    private(set) var events: [WatchEvent] = []

    /// The server process that each node last answered from, by the node's index.
    private var runIDs: [Int: String] = [:]
    /// The times of recent grants and losses, for their rates per second.
    private var grants: [Duration] = []
    private var losses: [Duration] = []
    /// The times of the samples that those rates cover. The first one is the latest that is at least `rateWindow` old.
    private var sampleTimes: [Duration] = []

    /// The least period over which grants and losses per second are averaged.
    private static let rateWindow = Duration.seconds(10)
    /// The number of round trips to keep for each node.
    private static let historyLength = 24
    private static let eventLimit = 200

    init(nodes names: [String]) { sample.nodes = names.map { NodeRow($0) } }

    var nodes: [NodeRow] { sample.nodes }
    /// The time from the start of `redlock watch` to the latest sample.
    var elapsed: Duration { sample.batch.moment.upperBound }

    var summary: WatchSummary {
        let readings = locks.values.map(\.reading)
        let plain = readings.filter { !$0.isTurnstile }
        // A client that waits for a permit is in several queues.
        let semaphores = SemaphoreReading.all(among: readings).filter { !$0.limits.isEmpty }
        let semaphoreNames = Set<String?>(semaphores.map(\.name))
        let waitingForPermits = semaphores.map(\.waiters.count)
        let waitingForLocks = readings.filter { !semaphoreNames.contains($0.part?.semaphore) }.map(\.waiters.count)
        func rate(_ times: [Duration]) -> Double {
            let span = max(elapsed - (sampleTimes.first ?? .zero), .seconds(1)) / .seconds(1)
            return (Double(times.count) / span * 100).rounded() / 100
        }
        return WatchSummary(
            at: sample.batch.date, nodes: nodes.count, voting: nodes.count { $0.state == .votes || $0.state == .unseen },
            quorum: Quorum(nodes: nodes.count).needed, held: plain.count { $0.verdict.name == .held },
            contended: locks.values.count(where: \.isSplit), unknown: plain.count { [.unknown, .quarantined].contains($0.verdict.name) },
            waiting: (waitingForPermits + waitingForLocks).reduce(0, +), cooldowns: plain.count { $0.kind == .cooldown },
            grantsPerS: rate(grants), lossesPerS: rate(losses), complete: sample.coverage == .all && !sample.isTruncated)
    }

    // MARK: What the next read needs

    /// When the next expiry check (``Tenure``) is due.
    var expiryCheckAt: Duration? { locks.values.compactMap(\.expiryCheckAt).min() }

    func keysDueForExpiryCheck(at time: Duration) -> [[UInt8]] { locks.filter { $1.expiryCheckAt.map { $0 <= time } ?? false }.map(\.key) }

    /// The markers of forced releases that could explain these readings.
    func markers(before readings: [LockReading]) -> [ForcedRelease] {
        readings.flatMap { (locks[$0.key] ?? WatchedLock($0)).markers(before: $0) }
    }

    // MARK: Taking readings

    /// Updates the state with a new sample, and returns the events that describe what has changed since the previous read.
    @discardableResult
    mutating func take(_ sample: WatchSample) -> [WatchEvent] {
        let nodeEvents = zip(nodes, sample.nodes).compactMap { change(from: $0.state, to: $1, at: sample.batch.date) }
        events += nodeEvents
        self.sample = sample
        for node in nodes {
            let trip = node.roundTripUs.map { Duration.microseconds($0) }
            roundTrips[node.node] = (roundTrips[node.node, default: []] + [trip]).suffix(Self.historyLength)
        }
        // Forget the locks that the sampler no longer reads.
        let keys = Set(sample.batch.locks.map(\.key))
        locks = locks.filter { keys.contains($0.key) }
        let lockEvents = take(sample.batch)
        sampleTimes.append(elapsed)
        while sampleTimes.count > 1, sampleTimes[1] <= elapsed - Self.rateWindow { sampleTimes.removeFirst() }
        let windowStart = sampleTimes[0]
        grants.removeAll { $0 <= windowStart }
        losses.removeAll { $0 <= windowStart }
        return nodeEvents + lockEvents
    }

    /// Updates the locks of one read, and returns their events.
    @discardableResult
    mutating func take(_ batch: ReadingBatch) -> [WatchEvent] {
        for case (let index, let runID?) in batch.runIDs.enumerated() {
            guard let former = runIDs.updateValue(runID, forKey: index), former != runID else { continue }
            for key in locks.keys { locks[key]?.doubtNodes() }
        }
        let mayBeOld = batch.isFirst || !sample.knewAllLocks
        var newEvents: [WatchEvent] = []
        for reading in batch.locks.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
            newEvents += locks[reading.key, default: WatchedLock(reading)].take(reading, in: batch, mayBeOld: mayBeOld)
        }
        for case .lock(let change) in newEvents.map(\.event) {
            if change == .granted { grants.append(batch.moment.upperBound) }
            if change.isLoss { losses.append(batch.moment.upperBound) }
        }
        events = (events + newEvents).suffix(Self.eventLimit)
        return newEvents
    }

    private func change(from before: NodeRow.State?, to node: NodeRow, at date: Date) -> WatchEvent? {
        // In the first sample, a node that votes is not worth an event.
        guard let state = node.state, before != state, before != nil || state != .votes else { return nil }
        return WatchEvent(event: .node(state), at: date, node: node.node, detail: node.vote)
    }
}
