import RedlockCore
import RedlockNode
import Synchronization

/// One lease in its lane.
///
/// Any thread can read here whether the lease is valid. Only the lane changes that: on its event loop, or in `refuse` after it
/// has closed. Everything else is in `life`, and belongs to the lane.
final class LeaseRecord: Sendable {
    enum Phase: UInt8, AtomicRepresentable { case pending, held, mustStop, lost, released }

    let resource: String
    let key: LockKey
    let coordinator: QuorumCoordinator
    let ttl: Nanoseconds
    /// How long the lock stays taken after it was granted, even if it is released sooner.
    let atLeast: Nanoseconds
    /// When the call began, and when it made this request, which may be one of several.
    let startedAt: Instant
    let requestedAt: Instant
    /// One of several requests of the same call, which tells the metrics how it ended.
    let isPartOfCall: Bool
    let firstAttemptBy: Instant
    let watchers = Mutex(LossObservers())
    /// Nil if the call is not traced.
    let journal: LeaseJournal?

    private let phaseBox = Atomic<Phase>(.pending)
    private let validUntilBox = Atomic<Int64>(.min)
    private let stopAtBox = Atomic<Int64>(.min)
    private let fenceBox = Atomic<UInt64>(0)
    private let isSharedBox: Atomic<Bool>

    /// Used by the lane on its event loop, and by nobody else.
    @exclusivity(unchecked) nonisolated(unsafe) var runtime: LeaseRuntime

    init(
        _ request: LockRequest, coordinator: QuorumCoordinator, terms: LeaseParameters, startedAt: Instant, firstAttemptBy: Instant,
        journal: LeaseJournal? = nil
    ) {
        resource = request.resource
        key = request.key
        atLeast = request.options.atLeast.map { Nanoseconds($0) } ?? .zero
        isSharedBox = Atomic(request.mode == .shared)
        self.coordinator = coordinator
        self.ttl = terms.ttl
        self.startedAt = request.callStartedAt ?? startedAt
        isPartOfCall = request.callStartedAt != nil
        requestedAt = startedAt
        self.firstAttemptBy = firstAttemptBy
        self.journal = journal
        self.runtime = LeaseRuntime(machine: LeaseMachine(terms: terms))
    }

    // MARK: Read by any thread

    var phase: Phase { phaseBox.load(ordering: .acquiring) }
    var validUntil: Instant { Instant(nanoseconds: validUntilBox.load(ordering: .acquiring)) }
    var stopAt: Instant { Instant(nanoseconds: stopAtBox.load(ordering: .acquiring)) }
    var fence: UInt64 { fenceBox.load(ordering: .acquiring) }

    /// Whether others may hold the lock too.
    var isShared: Bool { isSharedBox.load(ordering: .acquiring) }

    func isValid(at now: Instant) -> Bool {
        switch phase {
        case .held, .mustStop: now < validUntil
        case .pending, .lost, .released: false
        }
    }

    // MARK: Written by the holder

    /// Lets others share the lock, as soon as the nodes know.
    func share() { isSharedBox.store(true, ordering: .releasing) }

    // MARK: Written by the lane

    /// The lease was granted or extended.
    func hold(_ holding: LeaseMachine.Holding) {
        validUntilBox.store(holding.validUntil.nanoseconds, ordering: .releasing)
        stopAtBox.store(holding.stopAt.nanoseconds, ordering: .releasing)
        fenceBox.store(holding.fence, ordering: .releasing)
        if phase == .pending { phaseBox.store(.held, ordering: .releasing) }
    }

    /// The holder gives the lock back. If that comes too late, the lease was lost, and its work cannot be relied on.
    func markReleased(at now: Instant) {
        if phase != .released { end(isValid(at: now) ? .released : .lost) }
    }

    func end(_ phase: Phase) {
        phaseBox.store(phase, ordering: .releasing)
    }
}
