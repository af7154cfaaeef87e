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
        /// How many samples' worth of scans or time the current pass has taken, and the previous one.
        var effort = 0.0, previousEffort = 0.0

        /// A pass that fits into one sample makes it complete, which is worth more load. The fencing counters that 150 new names a
        /// second leave need a hundred scans.
        var scansPerSample: Int { scan.hasBegun || previousEffort > 1 ? 20 : Self.mostScans }
        static let mostScans = 100

        var isTruncated: Bool { currentPassSkipped || previousPassSkipped }
        var knowsAll: Bool { hasFinishedPass && !isTruncated }
    }

    /// One node's part of a sample, apart from its locks.
    private struct Visit: Sendable {
        let roundTrip: Nanoseconds
        let votingStatus: NodeVotingStatus
        var scan: KeyScan
        var keys: [[UInt8]] = []
        var effort = 0.0
        /// Whether a whole pass has fitted into this visit.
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
        let responses = await visitNodes()
        let visits = responses.map { try? $0.vote.get() }
        faults = responses.map(\.fault)
        track(visits)
        var (look, outcomes) = await read(Array(inUse) + idle.keys, after: model)
        look.isFirst = isFirst
        sort(&look)

        let rows = visits.indices.map { index in
            let denial =
                visits[index] == nil ? nil : visits[index]?.denial ?? outcomes[index].fault.flatMap { $0.kind == .denied ? $0 : nil }
            let status = visits[index]?.votingStatus ?? responses[index].votingStatus
            var row = NodeRow(nodes.deployment.nodes[index], status, faults[index] ?? (denial == nil ? outcomes[index].fault : nil))
            row.roundTripUs = visits[index].map { $0.roundTrip.count / 1000 }
            if row.state == .votes, let denial {
                row.state = .unseen
                row.reason = denial.detail
            }
            return row
        }
        let seeing = rows.indices.filter { rows[$0].state == .votes }
        let searched = seeing.count { visits[$0]?.isWholePass == true }
        let coverage: WatchSample.Coverage = meetsEveryQuorum(searched) ? .all : meetsEveryQuorum(seeing.count) ? .part : .blind
        return WatchSample(
            look: look, nodes: rows, denying: faults.count { $0?.deniesOnlyThisUser == true }, coverage: coverage,
            isTruncated: searches.contains(where: \.isTruncated), knewAllLocks: knewAllLocks)
    }

    /// Reads the locks that are due for a last look (``Tenure``).
    func lastLook(after model: WatchModel) async -> WatchLook { await read(model.keysDueForLastLook(at: elapsed), after: model).look }

    private func read(_ keys: [[UInt8]], after model: WatchModel) async -> (look: WatchLook, outcomes: [NodeResponse<Void>]) {
        let askedAt = elapsed
        let (locks, outcomes) = await nodes.locks(at: keys, .counter, skipping: faults)
        var look = WatchLook(date: Date(), moment: askedAt...max(askedAt, elapsed), locks: locks)
        look.runIDs = outcomes.map { $0.votingStatus?.identity.runID }
        look.markers = await nodes.find(model.markers(before: locks), skipping: outcomes.map(\.fault))
        return (look, outcomes)
    }

    // MARK: Searching

    /// Checks each node, and continues its search for a limited time.
    private func visitNodes() async -> [NodeResponse<Visit>] {
        let searches = searches
        let span = min(interval / 2, .milliseconds(500))
        let deployment = nodes.deployment
        return await nodes.query { node, known throws(NodeFault) in
            let asked = BootClock.now()
            let status = try await NodeVotingStatus.read(again: node, after: known, deployment)
            var visit = Visit(roundTrip: BootClock.now() - asked, votingStatus: status, scan: searches[node.id.index].scan)
            if let refusal = Preflight.refusal(of: status.identity) { throw refusal }
            if let reason = status.endlessQuarantineReason { throw NodeFault(.unfit, reason) }
            let isNewPass = !visit.scan.hasBegun
            let began = BootClock.now()
            do throws(NodeFault) {
                for scans in 1...searches[node.id.index].scansPerSample {
                    visit.keys += try await visit.scan.next(from: node) ?? []
                    visit.effort = max(Double(scans) / Double(Search.mostScans), (BootClock.now() - began).duration / span.duration)
                    if visit.scan.isFinished || visit.effort >= 1 { break }
                }
            } catch  where error.kind == .denied {
                visit.denial = error
            }
            visit.isWholePass = isNewPass && visit.scan.isFinished
            return visit
        }
    }

    /// Adds the keys that the search has found to those that are read, as far as `--limit` allows.
    private mutating func track(_ visits: [Visit?]) {
        let oldest = elapsed - retention
        idle = idle.filter { $0.value > oldest }
        for (index, visit) in visits.enumerated() {
            let newPass = KeyScan(pattern: searches[index].scan.pattern)
            guard let visit, visit.denial == nil else {
                // The node's keys may change while it is unavailable.
                searches[index] = Search(scan: newPass)
                continue
            }
            for key in visit.keys where !inUse.contains(key) {
                if inUse.count < limit {
                    inUse.insert(key)
                    idle[key] = nil
                } else {
                    searches[index].currentPassSkipped = true
                }
            }
            searches[index].scan = visit.scan
            searches[index].effort += visit.effort
            guard visit.scan.isFinished else { continue }
            let pass = searches[index]
            searches[index] = Search(
                scan: newPass, hasFinishedPass: true, previousPassSkipped: pass.currentPassSkipped, previousEffort: pass.effort)
        }
        let excess = inUse.count + idle.count - limit
        guard excess > 0 else { return }
        for (key, _) in idle.sorted(by: { $0.value < $1.value }).prefix(excess) { idle[key] = nil }
    }

    /// Sorts the keys that were read into those in use and the idle ones, and drops those that are no locks.
    private mutating func sort(_ look: inout WatchLook) {
        // As for `list`, every string is a lock.
        look.locks.removeAll { lock in
            !lock.hasValue && lock.snapshots.contains { if case .wrongType = $0.state { true } else { false } }
        }
        let wasIdle = idle
        inUse = []
        idle = [:]
        for lock in look.locks {
            // While the nodes cannot tell, a lock may still have the holder that it had.
            let mayStillBeHeld = lock.verdict != .free && wasIdle[lock.key] == nil
            if lock.hasValue || mayStillBeHeld || !lock.waiters.isEmpty {
                inUse.insert(lock.key)
            } else {
                idle[lock.key] = wasIdle[lock.key] ?? look.moment.upperBound
            }
        }
    }
}
