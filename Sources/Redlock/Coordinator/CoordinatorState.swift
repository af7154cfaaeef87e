import NIOCore
import RedlockCore
import RedlockNode
import Synchronization

/// All state of a lane. `LeaseSchedule` knows which lease acts, its `LeaseMachine` decides, `NodeGroup` talks to the nodes, and this carries out.
///
/// One value, so that the compiler finds overlapping accesses. Checking them at run time cost a seventh of the event loop's time.
struct CoordinatorState {
    /// It keeps this value.
    unowned let coordinator: QuorumCoordinator
    let eventLoop: any EventLoop
    let environment: ClientEnvironment
    let configuration: ValidatedConfiguration
    let logger: LogQueue
    let mailbox: Mailbox
    var nodeGroup: NodeGroup
    var leases: LeaseSchedule
    var requests = RequestQueue()
    /// Nil if nobody listens, and after the end.
    var observer: MetricsCollector?
    var tokens: TokenSource
    var jitter: Jitter
    /// What the present step has to do.
    var effects: [LeaseEffect] = []
    var pauses = PauseDetector()
    var closing = ShutdownProgress()
    private var timer = CoordinatorTimer()

    init(_ coordinator: QuorumCoordinator, observer: MetricsCollector?, isFirst: Bool) {
        (self.coordinator, eventLoop, environment) = (coordinator, coordinator.eventLoop, coordinator.environment)
        (configuration, logger, mailbox, jitter) = (coordinator.configuration, coordinator.logger, coordinator.mailbox, coordinator.jitter)
        self.observer = observer
        nodeGroup = NodeGroup(coordinator, isFirst: isFirst)
        tokens = TokenSource(coordinator.environment.entropy)
        leases = LeaseSchedule(startingAt: coordinator.environment.now())
    }

    mutating func change(_ event: QuorumCoordinator.Event) { event(&self) }

    mutating func begin() {
        nodeGroup.connecting.begin(at: environment.now(), timeout: configuration.client.connectTimeout, quorum: configuration.quorum)
        nodeGroup.planHealthCheck(at: environment.now())
        heartbeat()
        report()
    }

    // MARK: Requests

    /// Handles the requests in the mailbox.
    mutating func drain() {
        guard !requests.isPaused else { return }
        tick { state in
            let isRest = state.requests.open(state.mailbox)
            var now = state.environment.now()
            while let requests = state.requests.next(at: now) {
                if requests.isEmpty { return state.readAnswers() }
                for request in requests { state.accept(request, at: now) }
                now = state.environment.now()
            }
            if isRest { state.coordinator.onLoop { $0.drain() } }
        }
    }

    /// Lets the loop read answers before it handles more requests.
    private func readAnswers() {
        coordinator.onLoop(in: .microseconds(100)) { state in
            state.requests.isPaused = false
            state.drain()
        }
    }

    // MARK: Ticks

    /// Runs something that lets leases act, and then carries out what they want.
    mutating func tick(_ body: QuorumCoordinator.Event = { _ in }) {
        body(&self)
        flush()
    }

    /// Lets those act that may, writes the collected requests, and sets the timer.
    private mutating func flush() {
        let now = environment.now()
        beginPostponedAttempts()
        letFollowersGoOn()
        nodeGroup.write()
        nodeGroup.reviewHealth(at: now)
        closeIfDrained(at: now)
        setAlarm(at: now)
        nodeGroup.capacity = 0
        tokens.endTick()
        pauses.ran(at: now)
    }

    private mutating func setAlarm(at now: Instant) {
        let ring = { @Sendable [coordinator] in coordinator.enter { $0.sweep() } }
        guard !timer.rings(at: now, on: eventLoop, ring) else { return }
        let next = min(leases.nextDeadline, closing.isOver ? .distantFuture : nodeGroup.checkAt, closing.nextStage, readsClocksAt)
        // A client with leases notices soon after a suspension which of them are over.
        timer.set(to: next, at: now, within: leases.openCount > 0 ? .seconds(1) : Nanoseconds(.max), on: eventLoop, ring)
    }

    /// A holder must soon learn that a clock was set forward, because its lock may be free now.
    private var readsClocksAt: Instant { leases.heldCount > 0 && !closing.isOver ? nodeGroup.readsClocksAt : .distantFuture }

    /// Does what is due.
    private mutating func sweep() {
        timer.stop()
        tick { state in
            let now = state.environment.now()
            state.nodeGroup.connecting.check(at: now)
            state.nodeGroup.detectSilence(at: now)
            state.nodeGroup.reviewHealth(at: now)
            state.nodeGroup.checkHealth(at: now)
            for id in state.leases.takeDue(at: now) {
                if let record = state.leases[id] { state.wake(record, at: now) }
            }
            state.nodeGroup.check(at: now, somebodyWaits: !state.leases.waitQueues.isEmpty)
            if now >= state.readsClocksAt { state.nodeGroup.readClocks(at: now) }
        }
    }

    // MARK: Now and then

    /// Checks the nodes every two seconds. So an idle client notices an outage, and only a small clock step can pass for slewing.
    private mutating func heartbeat() {
        guard !closing.isOver else { return }
        nodeGroup.verify()
        // The message says how much is left of a quarantine.
        nodeGroup.publishOutage(at: environment.now())
        let next = eventLoop.scheduleTask(in: .seconds(2)) { [coordinator] in coordinator.enter { $0.heartbeat() } }
        next.futureResult.whenFailure { [coordinator] error in
            if case EventLoopError.shutdown = error { coordinator.enter { $0.loopEnds() } }
        }
        tick()
    }

    /// Reports to a metrics backend, if there is one: now, and then once a second until the lane is closed.
    private mutating func report() {
        guard let observer else { return }
        let now = environment.now()
        for node in nodeGroup.nodes {
            if let roundTrip = node.roundTrip.take() { observer.note(.answered(node.id, after: roundTrip)) }
            node.verify()
        }
        observer.report(nodeGroup.report(at: now))
        coordinator.onLoop(in: .seconds(1)) { $0.report() }
        tick()
    }
}
