import DequeModule
import RedlockCore

/// The leases of a lane: who waits for whom, and which one acts next. What a lease then does is decided by its `LeaseMachine`.
///
/// A lease is here while anything of it is left: a task that wants it, a holder, or a key on a node.
struct LeaseSchedule {
    private var records = Slab<LeaseRecord>()
    /// How many of them are wanted or held.
    private(set) var openCount = 0
    private(set) var heldCount = 0
    private var deadlines: DeadlineWheel
    private var due: [UInt32] = []
    /// They wait for their next attempt: for connections, or until the nodes keep up.
    var postponed = LeaseQueue(\.isPostponed)
    private(set) var waitQueues: [LockKey: WaitQueue] = [:]
    var firstAttempts = FirstAttempts()
    /// Leases whose first attempt is over, and for whose result other calls wait.
    var finishedFirstAttempts = Deque<LeaseRecord>()
    /// They go on because of a step of another lease, or of their own. Not within that step, because thousands that fail at the same moment would
    /// fill the stack.
    private var followers = Deque<LeaseRecord>()
    /// Room for the releases of other leases, which saves one allocation for each.
    private var emptyReleases: [[PendingRelease]] = []

    /// Those who want the same lock. When the first one has it, those behind it that want shared access get it too.
    struct WaitQueue {
        /// Stands in line at the nodes, for all of them. If several share the lock and stand there together, this is the last one.
        var atNodes: LeaseRecord
        var others = LeaseQueue(\.isInWaitQueue)
    }

    init(startingAt now: Instant) { deadlines = DeadlineWheel(startingAt: now) }

    subscript(id: UInt32) -> LeaseRecord? { records[id] }

    var all: some Sequence<LeaseRecord> { records.all }

    mutating func insert(_ record: LeaseRecord) {
        let (id, number) = records.insert(record)
        record.runtime.begin(as: id, at: RoundID(number))
        openCount += 1
    }

    /// The lease has its lock.
    mutating func hold(_ record: LeaseRecord, since now: Instant) {
        record.runtime.heldSince = now
        heldCount += 1
    }

    /// Called after each step of a lease: keeps its place in line, and plans when it acts again.
    ///
    /// - Returns: how many want the lock, if the lease has just joined them.
    mutating func settle(_ record: LeaseRecord) -> Int? {
        if record.runtime.status.isEnded {
            openCount -= 1
            if record.runtime.heldSince != nil { heldCount -= 1 }
        } else if !record.runtime.extenders.isEmpty {
            followers.append(record)
        }
        plan(record)
        updateFirstAttempts(record)
        return keepLine(record)
    }

    private mutating func updateFirstAttempts(_ record: LeaseRecord) {
        if record.runtime.isBehindFirstAttempt, record.runtime.status.isEnded { firstAttempts.removeFollower(record) }
        guard record.runtime.isFirstAttempt else { return }
        let isOver = record.runtime.status.isHeld || record.runtime.status.openRound == nil
        if isOver, firstAttempts.finish(record) { finishedFirstAttempts.append(record) }
    }

    // MARK: When

    /// Plans when to look at the lease again, or forgets it if nothing of it is left.
    mutating func plan(_ record: LeaseRecord) {
        guard let id = record.runtime.id else { return }
        if record.runtime.status.isEnded, record.runtime.releases.isEmpty {
            record.runtime.id = nil
            deadlines.disarm(id)
            records.remove(id, next: record.runtime.machine.nextNumber.number)
            guard record.runtime.releases.capacity > 0, emptyReleases.count < 1_024 else { return }
            emptyReleases.append([])
            swap(&emptyReleases[emptyReleases.count - 1], &record.runtime.releases)
        } else {
            deadlines.arm(id, at: record.nextDeadline)
        }
    }

    /// Those whose deadline has come.
    mutating func takeDue(at now: Instant) -> [UInt32] {
        due.removeAll(keepingCapacity: true)
        deadlines.sweep(at: now, into: &due)
        return due
    }

    var nextDeadline: Instant { deadlines.nextSweep ?? .distantFuture }

    mutating func nextFollower() -> LeaseRecord? { followers.popFirst() }

    mutating func postpone(_ record: LeaseRecord) {
        postponed.append(record)
        plan(record)
    }

    // MARK: Lines

    /// The one that stands at the nodes for all who want this lock.
    func first(in line: LockKey) -> LeaseRecord? { waitQueues.isEmpty ? nil : waitQueues[line]?.atNodes }

    /// A refused lease goes to the end of the line, and one that has the lock or gives up leaves it.
    private mutating func keepLine(_ record: LeaseRecord) -> Int? {
        let status = record.runtime.status
        if record.runtime.isInWaitQueue, status.isEnded || status.isHeld { leaveLine(record) }
        guard status.isQueuedLocally, !record.runtime.isInWaitQueue else { return nil }
        guard let others = waitQueues[record.key]?.others.count else {
            record.runtime.isInWaitQueue = true
            waitQueues[record.key] = WaitQueue(atNodes: record)
            followers.append(record)
            return 1
        }
        waitQueues[record.key]?.others.append(record)
        return others + 2
    }

    private mutating func leaveLine(_ record: LeaseRecord) {
        guard waitQueues[record.key]?.atNodes === record else {
            waitQueues[record.key]?.others.remove(record)
            return
        }
        record.runtime.isInWaitQueue = false
        guard var next = waitQueues[record.key]?.others.popFirst() else {
            waitQueues[record.key] = nil
            return
        }
        // Those who share the lock do not wait for each other. Only some at a time, because each one asks the nodes.
        var together = 0
        while next.isShared, together < 64, let other = waitQueues[record.key]?.others.popFirst(if: \.isShared) {
            followers.append(next)
            (next, together) = (other, together + 1)
        }
        next.runtime.isInWaitQueue = true
        waitQueues[record.key]?.atNodes = next
        followers.append(next)
    }

    // MARK: Debts

    /// Nodes still have to delete this key of the lease.
    mutating func owe(_ release: PendingRelease, of record: LeaseRecord) {
        if record.runtime.releases.capacity == 0, let empty = emptyReleases.popLast() { record.runtime.releases = empty }
        record.runtime.releases.append(release)
    }

    /// Whether these nodes have answered all releases.
    func haveBeenReleased(at nodes: NodeSet) -> Bool {
        records.all.allSatisfy { record in record.runtime.releases.allSatisfy { $0.owed.isDisjoint(with: nodes) } }
    }
}

extension LeaseRecord {
    /// Until when an attempt may be postponed. After the first attempt, that is the end of the whole wait.
    var latestStart: Instant {
        guard runtime.machine.attempts > 0 else { return firstAttemptBy }
        return waitsUntil
    }

    /// When the call stops waiting for its lock.
    var waitsUntil: Instant { runtime.machine.parameters.giveUpAt ?? startedAt }

    fileprivate var nextDeadline: Instant {
        if runtime.isBehindFirstAttempt { return waitsUntil }
        let next = runtime.isPostponed ? latestStart : runtime.wakeAt ?? .distantFuture
        return runtime.releases.isEmpty ? next : min(next, runtime.releases.nextDeadline(isAwaited: runtime.releaser != nil))
    }
}

extension [PendingRelease] {
    /// When to look at them again, if no answer comes before. As a property of `LeaseRuntime`, this would copy all of it.
    fileprivate func nextDeadline(isAwaited: Bool) -> Instant {
        let expiry = reduce(.distantFuture) { Swift.min($0, $1.until) }
        return isAwaited ? Swift.min(expiry, last?.confirmedBy ?? expiry) : expiry
    }
}
