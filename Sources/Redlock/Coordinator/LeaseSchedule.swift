import DequeModule
import RedlockCore
import RedlockNode

/// All leases of a coordinator, with their deadlines and the order in which they wait. Knows which lease acts next.
///
/// A lease stays here for as long as anything is left of it: a waiting call, a holder, or an unconfirmed release.
struct LeaseSchedule {
    /// The most empty arrays of `PendingRelease` that are kept for later leases to reuse.
    private static let releaseBufferLimit = 1_024

    private var records = Slab<LeaseRecord>()
    /// How many leases are being acquired or are held.
    private(set) var openCount = 0
    private(set) var heldCount = 0
    /// How many leases have `LeaseLoopState.isPatient` set.
    private var patientCount = 0
    private var deadlines: DeadlineWheel
    /// The last result of `takeDue`. Kept so that the array's storage is reused.
    private var due: [UInt32] = []
    /// The leases whose next attempt waits for connections, or for overloaded nodes to catch up.
    var postponed = LeaseQueue(.postponed)
    var waitQueues = LocalWaitQueues()
    /// Leases whose turn in a queue has come, or whose holder has requested another extension. They are resumed at the
    /// end of the tick, because thousands of calls that fail one after the other would overflow the stack.
    private var unblocked = Deque<LeaseRecord>()
    /// Empty arrays of `PendingRelease` left by finished leases. Reusing them saves one allocation for each lease.
    private var releaseBuffers: [[PendingRelease]] = []

    init(startingAt now: Instant) { deadlines = DeadlineWheel(startingAt: now) }

    subscript(id: UInt32) -> LeaseRecord? { records[id] }

    var all: some Sequence<LeaseRecord> { records.all }

    mutating func insert(_ record: LeaseRecord) {
        let slot = records.insert(record)
        record.loopState.begin(as: slot.id, at: RoundID(slot.number))
        openCount += 1
    }

    /// Records that a lease was granted.
    mutating func markHeld(_ record: LeaseRecord, since now: Instant) {
        record.loopState.heldSince = now
        heldCount += 1
    }

    /// The most that any lease would lose by a dead connection.
    var stake: Stake {
        if heldCount > 0 { return .lease }
        return patientCount > 0 && patientCount == openCount ? .placeInQueue : .call
    }

    /// Records whether a lease that has just handled an event only waits for its turn.
    mutating func updatePatience(of record: LeaseRecord, at now: Instant) {
        let isPatient = record.loopState.hasFoundLockTaken && record.loopState.machine.waitsPatiently(at: now)
        guard isPatient != record.loopState.isPatient else { return }
        record.loopState.isPatient = isPatient
        patientCount += isPatient ? 1 : -1
    }

    /// Updates the counts, the lease's deadline and its place in its queue, after the lease has handled an event.
    ///
    /// - Returns: how many calls wait for the lock's holder, if this one has just begun to; nil otherwise.
    mutating func settle(_ record: LeaseRecord) -> Int? {
        if record.loopState.status.isEnded {
            openCount -= 1
            if record.loopState.heldSince != nil { heldCount -= 1 }
        } else if record.loopState.status.mustClaim || !record.loopState.changeRequests.isEmpty {
            unblocked.append(record)
        }
        reschedule(record)
        return waitQueues.update(after: record, unblocked: &unblocked)
    }

    mutating func nextUnblocked() -> LeaseRecord? { unblocked.popFirst() }

    // MARK: Deadlines

    /// Schedules the lease's next deadline, or removes the lease if it has ended and has no release pending.
    mutating func reschedule(_ record: LeaseRecord) {
        guard let id = record.loopState.id else { return }
        if record.loopState.status.isEnded, record.loopState.releases.isEmpty {
            remove(record, id: id)
        } else {
            deadlines.arm(id, at: record.nextDeadline)
        }
    }

    private mutating func remove(_ record: LeaseRecord, id: UInt32) {
        record.loopState.id = nil
        deadlines.disarm(id)
        records.remove(id, next: record.loopState.machine.nextRoundID.number)
        guard record.loopState.releases.capacity > 0, releaseBuffers.count < Self.releaseBufferLimit else { return }
        releaseBuffers.append([])
        swap(&releaseBuffers[releaseBuffers.count - 1], &record.loopState.releases)
    }

    /// Returns the IDs of all leases whose deadline has come, and clears those deadlines.
    mutating func takeDue(at now: Instant) -> [UInt32] {
        due.removeAll(keepingCapacity: true)
        deadlines.sweep(at: now, into: &due)
        return due
    }

    var nextDeadline: Instant { deadlines.nextSweep ?? .distantFuture }

    mutating func postpone(_ record: LeaseRecord) {
        postponed.append(record)
        reschedule(record)
    }

    // MARK: Releases

    /// Keeps a release or rollback with its lease until the nodes have confirmed it.
    mutating func track(_ release: PendingRelease, of record: LeaseRecord) {
        if record.loopState.releases.capacity == 0, let buffer = releaseBuffers.popLast() { record.loopState.releases = buffer }
        record.loopState.releases.append(release)
    }

    /// Whether these nodes have confirmed all releases of all leases.
    func haveBeenReleased(at nodes: NodeSet) -> Bool {
        records.all.allSatisfy { record in record.loopState.releases.allSatisfy { $0.owed.isDisjoint(with: nodes) } }
    }
}

extension LeaseRecord {
    /// When the call stops waiting for its lock.
    var waitsUntil: Instant { loopState.machine.parameters.giveUpAt ?? startedAt }

    /// The instant until which the lease's next attempt may be postponed.
    var latestStart: Instant { loopState.machine.attempts == 0 ? firstAttemptBy : waitsUntil }

    fileprivate var nextDeadline: Instant {
        if isHeldBack { return waitsUntil }
        let next = loopState.isPostponed ? latestStart : wakeAt ?? .distantFuture
        guard !loopState.releases.isEmpty else { return next }
        return min(next, loopState.releases.nextDeadline(isAwaited: loopState.isReleaseAwaited))
    }
}

extension [PendingRelease] {
    /// When the first of these releases expires or is resent, or its caller stops waiting for it.
    ///
    /// Not a property of `LeaseLoopState`, because reading one would copy the whole state.
    fileprivate func nextDeadline(isAwaited: Bool) -> Instant {
        let next = reduce(.distantFuture) { Swift.min($0, $1.until, $1.resendAt) }
        return isAwaited ? Swift.min(next, last?.confirmedBy ?? next) : next
    }
}
