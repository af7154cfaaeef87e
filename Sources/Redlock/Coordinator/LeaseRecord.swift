import NIOCore
import RedlockCore
import RedlockNode
import Synchronization

/// The state of one lease, shared between the caller's `Lease` and the coordinator.
///
/// Any thread can read the phase and the validity, which are atomic. Only the coordinator writes them: on its event loop,
/// or in `CoordinatorRequest.refuse` after it has closed. What else other threads read or write is atomic too, or behind a
/// mutex, as `lossObservers` is. The state that only the coordinator uses is in `loopState`, and needs neither.
final class LeaseRecord: Sendable {
    /// The lease's state as its holder sees it. In `mustStop`, the lease is still valid but will not be extended.
    enum Phase: UInt8, AtomicRepresentable { case pending, held, mustStop, lost, released }

    let resource: String
    let key: LockKey
    let coordinator: QuorumCoordinator
    let ttl: Nanoseconds
    /// What keeps the lock taken after an early release; nil without `atLeast`.
    let cooldown: PlannedCooldown?
    /// When the call began, which may have made other lock requests before this one.
    let startedAt: Instant
    /// The earliest start of an outage for this request: its own start, or that of the outage which it takes over from `call`.
    let outagesCountFrom: Instant
    /// The instant until which the first attempt may be postponed while the client connects or the nodes are overloaded.
    let firstAttemptBy: Instant
    let lossObservers = Mutex(LossObservers())
    /// The events for the call's tracing span; nil if the call is not traced.
    let journal: LeaseJournal?

    private let validUntilBox = Atomic<Int64>(.min)
    private let stopAtBox = Atomic<Int64>(.min)
    private let fenceBox = Atomic<UInt64>(0)
    private let phaseBox = Atomic<Phase>(.pending)
    private let endObserver = Mutex<(@Sendable (Phase) -> Void)?>(nil)
    private let isSharedBox: Atomic<Bool>
    private let hasBodyBox = Atomic(false)
    private let wasMissingAtReleaseBox = Atomic(false)
    /// See `LockRequest.isPaced`.
    let isPaced: Bool
    let role: LockRequest.Role
    /// The call of which this request is a part; nil if the request is the whole call.
    let call: CompositeCall?

    /// The state that only the coordinator may use, on its event loop. Nothing checks an access to this property. So use it
    /// only from `CoordinatorState`, whose box does check the event loop, or in a closure that is submitted to that loop.
    #if !DEBUG
    @exclusivity(unchecked)
    #endif
    nonisolated(unsafe) var loopState: LeaseLoopState

    init(
        _ request: LockRequest, coordinator: QuorumCoordinator, parameters: LeaseParameters, startedAt: Instant, firstAttemptBy: Instant,
        journal: LeaseJournal? = nil
    ) {
        resource = request.resource
        key = request.key
        role = request.role
        cooldown = request.cooldown ?? PlannedCooldown.plan(atLeast: request.options.atLeast, isArmed: !request.options.armsCooldownLater)
        isSharedBox = Atomic(request.mode == .shared)
        isPaced = request.isPaced
        self.coordinator = coordinator
        self.ttl = parameters.ttl
        self.startedAt = request.call?.startedAt ?? startedAt
        call = request.call
        outagesCountFrom = parameters.budget?.outage?.since ?? startedAt
        self.firstAttemptBy = firstAttemptBy
        self.journal = journal
        loopState = LeaseLoopState(machine: LeaseMachine(parameters: parameters))
        loopState.isProvisional = request.isProvisional
        loopState.followUp = request.followUp
    }

    // MARK: Read by any thread

    var phase: Phase { phaseBox.load(ordering: .acquiring) }
    var validUntil: Instant { Instant(nanoseconds: validUntilBox.load(ordering: .acquiring)) }
    var stopAt: Instant { Instant(nanoseconds: stopAtBox.load(ordering: .acquiring)) }
    var fence: UInt64 { fenceBox.load(ordering: .acquiring) }

    /// Whether the lease is in shared mode, so that other clients may hold the lock too.
    var isShared: Bool { isSharedBox.load(ordering: .acquiring) }

    /// Whether the lease belongs to a body, at whose end it is certain to be released.
    var hasBody: Bool { hasBodyBox.load(ordering: .acquiring) }

    /// Whether the replies to the release have shown that the key was gone, although the lease seemed valid.
    var wasMissingAtRelease: Bool { wasMissingAtReleaseBox.load(ordering: .acquiring) }

    func isValid(at now: Instant) -> Bool {
        switch phase {
        case .held, .mustStop: now < validUntil
        case .pending, .lost, .released: false
        }
    }

    // MARK: Written by the holder

    /// Downgrades the lease to shared mode. The nodes learn of that with the lease's next extension.
    func share() { isSharedBox.store(true, ordering: .releasing) }

    func markAsHavingBody() { hasBodyBox.store(true, ordering: .releasing) }

    /// Tells `observer` of each phase after `held` before any thread can read that phase, or now if one has begun.
    func observeEnd(_ observer: @escaping @Sendable (Phase) -> Void) {
        endObserver.withLock {
            $0 = observer
            if phase != .held { observer(phase) }
        }
    }

    // MARK: Written by the coordinator

    /// Copies the lease's validity and fencing token from its state machine to where other threads can read them.
    /// Called after a grant, an extension or a raise of the fencing token.
    func publishValidity() {
        coordinator.eventLoop.assertInEventLoop()
        guard let holding = loopState.machine.holding else { return }
        validUntilBox.store(holding.validUntil.nanoseconds, ordering: .releasing)
        stopAtBox.store(holding.stopAt.nanoseconds, ordering: .releasing)
        fenceBox.store(holding.fence, ordering: .releasing)
        if phase == .pending { phaseBox.store(.held, ordering: .releasing) }
    }

    /// Records the holder's release. A release after the validity has ended counts as a loss, because the work was not protected.
    func markReleased(at now: Instant) {
        if phase != .released { end(isValid(at: now) ? .released : .lost) }
    }

    func markMissingAtRelease() { wasMissingAtReleaseBox.store(true, ordering: .releasing) }

    func end(_ phase: Phase) {
        endObserver.withLock { observer in
            observer?(phase)
            phaseBox.store(phase, ordering: .releasing)
        }
    }
}
