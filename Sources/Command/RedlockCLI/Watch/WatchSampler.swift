import Foundation
import RedlockCore
import RedlockNode

/// Reads the nodes for `redlock watch`. Each sample continues the search for the names of locks, and then reads the locks
/// found so far.
struct WatchSampler {
    /// The search for lock keys on one node. A *pass* goes through all its keys, and may take several samples.
    private struct Search: Sendable {
        var scan: KeyScan
        var hasFinishedPass = false
        /// Whether the current pass has skipped locks because `--limit` was reached.
        var currentPassSkipped = false
        /// Whether the previous pass did.
        var previousPassSkipped = false
        /// How many scans the current pass has taken, and the previous one. Time is not counted, because a moment of load on this
        /// machine would then slow down a whole pass.
        var scans = 0, previousScans = 0

        /// A pass that fits into one sample makes it complete, which is worth more load. The fencing counters that 30,000 new names
        /// per second leave need a hundred scans.
        var scansPerSample: Int { scan.hasBegun || previousScans > Self.mostScans ? 20 : Self.mostScans }
        static let mostScans = 100

        var isTruncated: Bool { currentPassSkipped || previousPassSkipped }
        var knowsAll: Bool { hasFinishedPass && !isTruncated }
    }

    /// How far one sample has advanced a node's search, and the node's state at that time.
    private struct SearchStep: Sendable {
        let roundTrip: Nanoseconds
        let votingStatus: NodeVotingStatus
        var scan: KeyScan
        var keys: [[UInt8]] = []
        var scans = 0
        /// Whether a whole pass has fitted into this step.
        var isWholePass = false
        /// The node's refusal, if its ACL denies the search.
        var denial: NodeFault?
    }

    private let nodes: NodeConnections
    private let interval: Nanoseconds
    private let limit: Int
    /// How long a lock is still read after it was last seen in use. The search alone could miss one that is constantly
    /// acquired and released.
    private let retention: Duration
    /// The keys that each sample reads, apart from those in `idle`.
    private var inUse: Set<[UInt8]> = []
    /// The locks that were free when they were last read, each with the time since when. They give way to those that the search finds.
    private var idle: [[UInt8]: Duration] = [:]
    private var searches: [Search]
    /// For each node, why the latest sample could not use it.
    private var faults: [NodeFault?] = []
    private let begunAt = BootClock.now()

    /// Creates a sampler for the locks whose names match `pattern`.
    ///
    /// - Parameter interval: the time between two samples. A lock that was found is read for at least two intervals.
    init(_ nodes: NodeConnections, pattern: String, interval: Duration, limit: Int) {
        self.nodes = nodes
        self.interval = Nanoseconds(interval)
        self.limit = limit
        retention = max(.seconds(10), interval * 2)
        searches = nodes.deployment.nodes.map { _ in
            Search(scan: KeyScan(pattern: nodes.deployment.prefix.asPattern + pattern))
        }
    }

    /// The time since the start of `redlock watch`.
    var elapsed: Duration { (BootClock.now() - begunAt).duration }

    /// Whether every quorum contains one of this many nodes.
    private func meetsEveryQuorum(_ count: Int) -> Bool { count > searches.count - nodes.deployment.quorum }

    mutating func sample(after model: WatchModel) async -> WatchSample {
        let isFirst = faults.isEmpty
        let knewAllLocks = meetsEveryQuorum(searches.count(where: \.knowsAll))
        let responses = await continueSearches()
        let steps = responses.map { try? $0.vote.get() }
        faults = responses.map(\.fault)
        track(steps)
        var (batch, outcomes) = await read(Array(inUse) + idle.keys, after: model)
        batch.isFirst = isFirst
        sort(&batch)

        let rows = steps.indices.map { index in
            let denial =
                steps[index] == nil ? nil : steps[index]?.denial ?? outcomes[index].fault.flatMap { $0.kind == .denied ? $0 : nil }
            let status = steps[index]?.votingStatus ?? responses[index].votingStatus
            var row = NodeRow(nodes.deployment.nodes[index], status, faults[index] ?? (denial == nil ? outcomes[index].fault : nil))
            row.roundTripUs = steps[index].map { $0.roundTrip.count / 1000 }
            if row.state == .votes, let denial {
                row.state = .unseen
                row.reason = denial.detail
            }
            return row
        }
        let seeing = rows.indices.filter { rows[$0].state == .votes }
        let searched = seeing.count { steps[$0]?.isWholePass == true }
        let coverage: WatchSample.Coverage = meetsEveryQuorum(searched) ? .all : meetsEveryQuorum(seeing.count) ? .part : .blind
        return WatchSample(
            batch: batch, nodes: rows, denying: faults.count { $0?.deniesOnlyThisUser == true }, coverage: coverage,
            isTruncated: searches.contains(where: \.isTruncated), knewAllLocks: knewAllLocks)
    }

    /// Reads the locks that are due for an expiry check (``Tenure``).
    func checkExpiries(after model: WatchModel) async -> ReadingBatch {
        await read(model.keysDueForExpiryCheck(at: elapsed), after: model).batch
    }

    private func read(_ keys: [[UInt8]], after model: WatchModel) async -> (batch: ReadingBatch, outcomes: [NodeResponse<Void>]) {
        let askedAt = elapsed
        let (locks, outcomes) = await nodes.locks(at: keys, .counter, skipping: faults)
        var batch = ReadingBatch(date: Date(), moment: askedAt...max(askedAt, elapsed), locks: locks)
        batch.runIDs = outcomes.map { $0.votingStatus?.identity.runID }
        batch.markers = await nodes.find(model.markers(before: locks), skipping: outcomes.map(\.fault))
        return (batch, outcomes)
    }

    // MARK: Searching

    /// Checks each node, and continues its search for a limited time.
    private func continueSearches() async -> [NodeResponse<SearchStep>] {
        let searches = searches
        let span = min(interval / 2, .milliseconds(500))
        let deployment = nodes.deployment
        nodes.checkForLostKeys()
        return await nodes.query { node, known throws(NodeFault) in
            let asked = BootClock.now()
            let status = try await NodeVotingStatus.read(again: node, after: known, deployment)
            var step = SearchStep(roundTrip: BootClock.now() - asked, votingStatus: status, scan: searches[node.id.index].scan)
            if let refusal = Preflight.refusal(of: status.identity) { throw refusal }
            if let reason = status.endlessQuarantineReason { throw NodeFault(.unfit, reason) }
            let isNewPass = !step.scan.hasBegun
            let deadline = BootClock.now() + span
            do throws(NodeFault) {
                repeat {
                    step.keys += try await step.scan.next(from: node) ?? []
                    step.scans += 1
                } while !step.scan.isFinished && step.scans < searches[node.id.index].scansPerSample && BootClock.now() < deadline
            } catch  where error.kind == .denied {
                step.denial = error
            }
            step.isWholePass = isNewPass && step.scan.isFinished
            return step
        }
    }

    /// Adds the keys that the search has found to those that are read, as far as `--limit` allows.
    private mutating func track(_ steps: [SearchStep?]) {
        let oldest = elapsed - retention
        idle = idle.filter { $0.value > oldest }
        for (index, step) in steps.enumerated() {
            let newPass = KeyScan(pattern: searches[index].scan.pattern)
            guard let step, step.denial == nil else {
                // The node's keys may change while it is unavailable.
                searches[index] = Search(scan: newPass)
                continue
            }
            for key in step.keys where !inUse.contains(key) {
                if inUse.count < limit {
                    inUse.insert(key)
                    idle[key] = nil
                } else {
                    searches[index].currentPassSkipped = true
                }
            }
            searches[index].scan = step.scan
            searches[index].scans += step.scans
            guard step.scan.isFinished else { continue }
            let pass = searches[index]
            searches[index] = Search(
                scan: newPass, hasFinishedPass: true, previousPassSkipped: pass.currentPassSkipped, previousScans: pass.scans)
        }
        let excess = inUse.count + idle.count - limit
        guard excess > 0 else { return }
        for (key, _) in idle.sorted(by: { $0.value < $1.value }).prefix(excess) { idle[key] = nil }
    }

    /// Sorts the keys that were read into those in use and the idle ones, and drops those that are no locks.
    private mutating func sort(_ batch: inout ReadingBatch) {
        // As for `list`, every string is a lock.
        batch.locks.removeAll { lock in
            !lock.hasValue && lock.snapshots.contains { if case .wrongType = $0.state { true } else { false } }
        }
        let wasIdle = idle
        inUse = []
        idle = [:]
        for lock in batch.locks {
            // While the nodes cannot tell, a lock may still have the holder that it had.
            let mayStillBeHeld = lock.verdict != .free && wasIdle[lock.key] == nil
            if lock.hasValue || mayStillBeHeld || !lock.waiters.isEmpty {
                inUse.insert(lock.key)
            } else {
                idle[lock.key] = wasIdle[lock.key] ?? batch.moment.upperBound
            }
        }
    }
}
