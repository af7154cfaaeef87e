import NIOCore
import RedlockCore

/// The part of a lease that only its coordinator touches: its state machine, the suspended calls, and pending releases.
///
/// Each suspended call is stored in exactly one property, and is removed from it before it is resumed.
/// Small properties follow optional ones, whose padding they fill, because a client may hold a hundred thousand leases.
struct LeaseLoopState {
    var machine: LeaseMachine
    /// The machine's status after its latest event, which is cheaper to read than the machine itself.
    private(set) var status: LeaseMachine.Status
    /// The nodes that may have stored the lease's latest token. Each of `releases` has the footprint of its own token.
    var footprint = TokenFootprint.unknown
    /// The lease's ID in the coordinator's `LeaseSchedule`; nil before the coordinator has accepted the request,
    /// and once the lease has ended and has no release pending.
    var id: UInt32?
    /// Whether the caller's task was cancelled, possibly before its request reached the coordinator.
    var isCancelled = false
    /// Whether the lease was released before any work ran under it, so that `atLeast` need not keep the lock taken.
    var isUnused = false
    /// Whether the lease's next attempt waits for connections, or for overloaded nodes to catch up.
    var isPostponed = false
    /// Whether the lease is in its lock's `LocalWaitQueue`, as the head or behind it.
    var isInWaitQueue = false
    /// Whether the call has begun to wait for a holder. Stays true after the wait.
    var hasFoundLockTaken = false
    /// Whether the lease was queued and far from its deadline after its latest event.
    var isPatient = false
    /// Whether there is a `releaseCall`. Comparing that with nil would copy it for every reply.
    private(set) var isReleaseAwaited = false
    /// When the call began, in milliseconds by the nodes' clocks, which orders the nodes' wait queues; nil until the lease enqueues there.
    var waitsSince: Int64?
    /// The nodes that refused the latest request because the key belongs to another program: it never expires, or is no string.
    var nodesWithForeignKey = NodeSet.empty
    /// The nodes on which an extension has restored the key, and no accepted extension has shown yet that this was harmless.
    var nodesWithRestoredKey = NodeSet.empty
    /// The nodes that may still get a request for the lock, over a connection that was replaced.
    var nodesWithAbandonedRequest = NodeSet.empty
    /// The released tokens that such requests may have.
    var abandonedTokens: [LockToken] = []
    /// The value of the lock's key when a node last reported it, from which the `contended` error names the holder.
    var blockingValue: [UInt8]?
    /// Nil once the coordinator has accepted the request.
    var followUp: LockRequest.FollowUp?
    /// The grants of the open round that do not count yet.
    var delayedGrants: [DelayedGrant] = []
    /// When the lock was granted; nil if it never was.
    var heldSince: Instant?
    /// Why the latest extension failed, which becomes the reason if the lease is lost; nil if it succeeded.
    var lastExtensionFailure: ExtensionFailure?
    /// See `LockRequest.isProvisional`.
    var isProvisional = false
    /// Nil unless the lease is a part of a set that has been granted.
    var setReports: SetReports?
    /// The holder's requests for an extension or a larger fencing token. They run one at a time, oldest first.
    var changeRequests: [(event: LeaseEvent, call: SuspendedCall<Result<Void, RedlockError>>)] = []
    /// The rollbacks of failed attempts and the lease's final release, for as long as nodes have not confirmed them.
    var releases: [PendingRelease] = []

    // The calls come last, because their size, and so the offset of any later property, is known only at run time.

    /// The caller that waits for the lock.
    var acquireCall: SuspendedCall<Result<Void, RedlockError>>?
    /// The caller that waits for the nodes to confirm the release.
    private var releaseCall: SuspendedCall<Void>?

    init(machine: LeaseMachine) {
        self.machine = machine
        status = machine.status
    }

    mutating func begin(as id: UInt32, at firstRound: RoundID) {
        machine.begin(at: firstRound)
        self.id = id
    }

    mutating func apply(_ event: LeaseEvent, at now: Instant, availability: NodeAvailability, into effects: inout [LeaseEffect]) {
        status = machine.handle(event, at: now, availability: availability, into: &effects)
        if !delayedGrants.isEmpty { delayedGrants.removeAll { [status] in $0.round != status.openRound } }
    }

    /// Records that a node may have stored the token of a request, whose release may already be under way.
    mutating func recordPossibleKey(on node: NodeID, answering round: RoundID) {
        footprint.insert(node, answering: round)
        for index in releases.indices { releases[index].footprint.insert(node, answering: round) }
    }

    /// Records a node's reply to `releases[index]`, and resumes the caller of `release` once the lock is free for others, and it is
    /// known whether the lock was gone before.
    ///
    /// - Parameters:
    ///   - rejectedAt: when the node answered with an error; nil if it has executed the release.
    ///   - reportsLoss: whether the caller's result depends on that knowledge. Otherwise, the caller doesn't wait for it.
    /// - Returns: whether no node owes a reply any more, so that the release was removed.
    mutating func recordReleaseReply(at index: Int, from node: NodeID, rejectedAt: Instant?, reportsLoss: Bool) -> Bool {
        if let rejectedAt {
            releases[index].recordRejection(by: node, at: rejectedAt)
        } else {
            releases[index].answer(from: node)
        }
        let isSettled = releases[index].isSettled
        // The caller waits only for the last release, because the earlier ones are rollbacks of failed attempts.
        if isReleaseAwaited, index == releases.count - 1 {
            let awaitsVerdict = reportsLoss && !isUnused && releases[index].mayProveMissing
            if isSettled || (releases[index].isConfirmed && !awaitsVerdict) { resumeReleaseCall() }
        }
        if isSettled { releases.remove(at: index) }
        return isSettled
    }

    /// Drops the releases whose keys have expired, and resumes a caller of `release` that has waited long enough.
    mutating func dropExpiredReleases(at now: Instant) {
        guard let last = releases.last else { return }
        if now >= last.confirmedBy { resumeReleaseCall() }
        releases.removeAll { now >= $0.until }
    }

    /// Stores the call that waits for the nodes to confirm the lease's release; nil if nobody waits.
    mutating func awaitRelease(by call: SuspendedCall<Void>?) {
        isReleaseAwaited = call != nil
        releaseCall = call
    }

    mutating func resumeReleaseCall() {
        isReleaseAwaited = false
        releaseCall.take()?.resume()
    }

    /// Resumes the oldest of the `changeRequests`, if there is one.
    mutating func resumeChangeCall(with result: Result<Void, RedlockError>) {
        guard !changeRequests.isEmpty else { return }
        changeRequests.removeFirst().call.resume(returning: result)
    }
}

// These are not members of `LeaseLoopState`, because the compiler would copy the whole state out of the record to call
// one. Only the coordinator may use them.
extension LeaseRecord {
    /// Resumes the caller that waits for the lock. A `CompositeCall` first gets its budget back, with overtime if its turn has come.
    func answerAcquireCall(with result: Result<Void, RedlockError>, at now: Instant) {
        coordinator.eventLoop.assertInEventLoop()
        if let call, let loan = loopState.machine.parameters.budget { call.updateBudget { $0.takeBack(loan) } }
        if let call, loopState.status.isHeld, loopState.hasFoundLockTaken {
            let overtime = loopState.machine.overtimeAfterTurn
            call.updateBudget { $0.allowOvertime(upTo: overtime, at: now) }
        }
        call?.endRequest(at: now)
        loopState.acquireCall.take()?.resume(returning: result)
    }

    /// Whether more than `span` has passed since the lock was granted.
    func isHeld(for span: Nanoseconds, at now: Instant) -> Bool { loopState.heldSince.map { now - $0 > span } ?? false }

    /// Whether the nodes refused an extension because another client may have the lock. The lease is lost from then on.
    var wasRefusedExtension: Bool { loopState.lastExtensionFailure == .refused }

    /// The nodes that have yet to answer the lease's queue entry, or the rollback of its latest attempt.
    var nodesOwingReply: NodeSet {
        if case .queuedAtNodes(let entry) = loopState.machine.state { return entry.attempt.round.outstanding }
        return loopState.releases.last.map { $0.owed.subtracting($0.rejectedBy) } ?? .empty
    }

    /// Whether the lease is being acquired or is held.
    var isOpen: Bool { loopState.id != nil && !loopState.status.isEnded }

    /// When the lease acts next, if no reply comes first. Its round does not time out while it has a `DelayedGrant`.
    var wakeAt: Instant? { loopState.delayedGrants.isEmpty ? loopState.status.wakeAt : loopState.delayedGrants.map(\.dueAt).min() }
}
