import RedlockCore

/// The life of a lease in its lane: what was decided, who waits for it, and which keys are left to delete.
///
/// Each suspended call has one place here, and is removed from it before it is resumed.
struct LeaseRuntime {
    var machine: LeaseMachine
    /// The machine's state after its latest event.
    private(set) var status: LeaseMachine.Status
    /// Its number in the lane, until nothing of the lease is left on the nodes.
    var id: UInt32?
    /// Cancelled before it began.
    var isCancelled = false
    /// Given back before anybody worked under it, so the lock need not stay taken.
    var isUnused = false
    /// Its next attempt waits until the nodes keep up.
    var isPostponed = false
    /// Waits for the lock, as the first of its process or behind others.
    var isInWaitQueue = false
    /// The lease's first attempt is in flight, and later calls for the same lock wait for its result in `FirstAttempts`.
    var isFirstAttempt = false
    /// The lease waits in `FirstAttempts` for the result of an earlier call's attempt.
    var isBehindFirstAttempt = false
    /// When it first asked for the lock, in milliseconds by the nodes' clocks. Known once it has stood in line at the nodes.
    var waitsSince: Int64?
    /// The name of the client that had the lock when this one was told so.
    var rival: String?
    /// Nodes that refused the latest request because the lock's name is the key of another program.
    var blocked = NodeSet.empty
    /// Grants for the open round that do not count yet.
    var delayedGrants: [DelayedGrant] = []
    /// When the lock was granted.
    var heldSince: Instant?
    var acquirer: SuspendedCall<Result<Void, RedlockError>>?
    var releaser: SuspendedCall<Void>?
    /// Requested extensions, and larger fencing tokens. The first is under way, and the others follow one at a time.
    var extenders: [(change: LeaseEvent, waiter: SuspendedCall<Result<Void, RedlockError>>)] = []
    /// Why the latest extension failed, to report a loss.
    var lastExtensionFailure: ExtensionFailure?
    /// Keys that nodes still have to delete: of failed attempts, and of the lease after its end.
    var releases: [PendingRelease] = []

    init(machine: LeaseMachine) {
        self.machine = machine
        status = machine.status
    }

    func isHeld(for span: Nanoseconds, at now: Instant) -> Bool { heldSince.map { now - $0 > span } ?? false }

    /// Whether nodes refused to extend the lease, because another client may have the lock. It is lost from then on.
    var isRefused: Bool { lastExtensionFailure == .refused }

    /// Whether the lease is wanted or held.
    var isOpen: Bool { id != nil && !status.isEnded }

    mutating func begin(as id: UInt32, at firstNumber: RoundID) {
        machine.begin(at: firstNumber)
        self.id = id
    }

    mutating func apply(_ event: LeaseEvent, at now: Instant, availability: NodeAvailability, into effects: inout [LeaseEffect]) {
        status = machine.handle(event, at: now, availability: availability, into: &effects)
        if !delayedGrants.isEmpty { delayedGrants.removeAll { [status] in $0.round != status.openRound } }
    }

    /// When the lease acts next, if no answer comes before.
    var wakeAt: Instant? { delayedGrants.isEmpty ? status.wakeAt : delayedGrants.map(\.dueAt).min() }

    /// A node has answered. The caller of `release` waits for the last release, because the others are of failed attempts.
    ///
    /// - Returns: whether this release is done.
    mutating func answerRelease(_ index: Int, from node: NodeID, isDeleted: Bool) -> Bool {
        if isDeleted { releases[index].answer(from: node) } else { releases[index].giveUp(on: node) }
        let isSettled = releases[index].isSettled
        if releaser != nil, index == releases.count - 1, isSettled || releases[index].isConfirmed { finishReleasing() }
        if isSettled { releases.remove(at: index) }
        return isSettled
    }

    /// Drops releases whose keys have expired. The caller of `release` does not wait for ever either.
    mutating func dropReleases(at now: Instant) {
        guard let last = releases.last else { return }
        if now >= last.confirmedBy { finishReleasing() }
        releases.removeAll { now >= $0.until }
    }

    /// The caller of `release` goes on.
    mutating func finishReleasing() {
        releaser.take()?.resume()
    }

    mutating func finishExtending(_ result: Result<Void, RedlockError>) {
        guard !extenders.isEmpty else { return }
        extenders.removeFirst().waiter.resume(returning: result)
    }
}
