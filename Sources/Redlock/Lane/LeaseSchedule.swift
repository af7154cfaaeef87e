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
    private(set) var lines: [LockKey: Line] = [:]
    /// They go on because of a step of another lease, or of their own. Not within that step, because thousands that fail at the same moment would
    /// fill the stack.
    private var followers = Deque<LeaseRecord>()
    /// Room for the releases of other leases, which saves one allocation for each.
    private var emptyReleases: [[PendingRelease]] = []

    /// Those who want the same lock. When the first one has it, those behind it that want shared access get it too.
    struct Line {
        /// Stands in line at the nodes, for all of them. If several share the lock and stand there together, this is the last one.
        var atNodes: LeaseRecord
        var others = LeaseQueue(\.isInLine)
    }

    init(startingAt now: Instant) { deadlines = DeadlineWheel(startingAt: now) }

    subscript(id: UInt32) -> LeaseRecord? { records[id] }

    var all: some Sequence<LeaseRecord> { records.all }

    mutating func insert(_ record: LeaseRecord) {
        let (id, number) = records.insert(record)
        record.life.begin(as: id, at: RoundID(number))
        openCount += 1
    }

    /// The lease has its lock.
    mutating func hold(_ record: LeaseRecord, since now: Instant) {
        record.life.heldSince = now
        heldCount += 1
    }

    /// Called after each step of a lease: keeps its place in line, and plans when it acts again.
    ///
    /// - Returns: how many want the lock, if the lease has just joined them.
    mutating func settle(_ record: LeaseRecord) -> Int? {
        if record.life.status.isEnded {
            openCount -= 1
            if record.life.heldSince != nil { heldCount -= 1 }
        } else if !record.life.extenders.isEmpty {
            followers.append(record)
        }
        plan(record)
        return keepLine(record)
    }

    // MARK: When

    /// Plans when to look at the lease again, or forgets it if nothing of it is left.
    mutating func plan(_ record: LeaseRecord) {
        guard let id = record.life.id else { return }
        if record.life.status.isEnded, record.life.releases.isEmpty {
            record.life.id = nil
            deadlines.disarm(id)
            records.remove(id, next: record.life.machine.nextNumber.number)
            guard record.life.releases.capacity > 0, emptyReleases.count < 1_024 else { return }
            emptyReleases.append([])
            swap(&emptyReleases[emptyReleases.count - 1], &record.life.releases)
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
    func first(in line: LockKey) -> LeaseRecord? { lines.isEmpty ? nil : lines[line]?.atNodes }

    /// A refused lease goes to the end of the line, and one that has the lock or gives up leaves it.
    private mutating func keepLine(_ record: LeaseRecord) -> Int? {
        let status = record.life.status
        if record.life.isInLine, status.isEnded || status.isHeld { leaveLine(record) }
        guard status.isQueued, !record.life.isInLine else { return nil }
        guard let others = lines[record.key]?.others.count else {
            record.life.isInLine = true
            lines[record.key] = Line(atNodes: record)
            followers.append(record)
            return 1
        }
        lines[record.key]?.others.append(record)
        return others + 2
    }

    private mutating func leaveLine(_ record: LeaseRecord) {
        guard lines[record.key]?.atNodes === record else {
            lines[record.key]?.others.remove(record)
            return
        }
        record.life.isInLine = false
        guard var next = lines[record.key]?.others.popFirst() else {
            lines[record.key] = nil
            return
        }
        // Those who share the lock do not wait for each other. Only some at a time, because each one asks the nodes.
        var together = 0
        while next.isShared, together < 64, let other = lines[record.key]?.others.popFirst(if: \.isShared) {
            followers.append(next)
            (next, together) = (other, together + 1)
        }
        next.life.isInLine = true
        lines[record.key]?.atNodes = next
        followers.append(next)
    }

    // MARK: Debts

    /// Nodes still have to delete this key of the lease.
    mutating func owe(_ release: PendingRelease, of record: LeaseRecord) {
        if record.life.releases.capacity == 0, let empty = emptyReleases.popLast() { record.life.releases = empty }
        record.life.releases.append(release)
    }

    /// Whether these nodes have answered all releases.
    func haveBeenReleased(at nodes: NodeSet) -> Bool {
        records.all.allSatisfy { record in record.life.releases.allSatisfy { $0.owed.isDisjoint(with: nodes) } }
    }
}

extension LeaseRecord {
    /// Until when an attempt may be postponed. After the first attempt, that is the end of the whole wait.
    var latestStart: Instant {
        guard life.machine.attempts > 0 else { return firstAttemptBy }
        return life.machine.terms.giveUpAt ?? startedAt
    }

    fileprivate var nextDeadline: Instant {
        let next = life.isPostponed ? latestStart : life.wakeAt ?? .distantFuture
        return life.releases.isEmpty ? next : min(next, life.releases.nextDeadline(isAwaited: life.releaser != nil))
    }
}

extension [PendingRelease] {
    /// When to look at them again, if no answer comes before. As a property of `LeaseLife`, this would copy all of it.
    fileprivate func nextDeadline(isAwaited: Bool) -> Instant {
        let expiry = reduce(.distantFuture) { Swift.min($0, $1.until) }
        return isAwaited ? Swift.min(expiry, last?.confirmedBy ?? expiry) : expiry
    }
}
