import NIOCore
import RedlockCore
import RedlockNode
import Synchronization

/// All state of a lane. `LeaseSchedule` knows which lease acts, its `LeaseMachine` decides, `Fleet` talks to the nodes, and this carries out.
///
/// One value, so that the compiler finds overlapping accesses. Checking them at run time cost a seventh of the event loop's time.
struct LaneState {
    /// It keeps this value.
    unowned let lane: Lane
    let eventLoop: any EventLoop
    let surroundings: Surroundings
    let configuration: ValidatedConfiguration
    let logger: LaneLog
    let mailbox: Mailbox
    var fleet: Fleet
    var leases: LeaseSchedule
    var requests = RequestQueue()
    /// Nil if nobody listens, and after the end.
    var observer: LaneObserver?
    var tokens: TokenSource
    var jitter: Jitter
    /// What the present step has to do.
    var effects: [LeaseEffect] = []
    var pauses = PauseWatch()
    var closing = Closing()
    private var alarm = Alarm()

    init(_ lane: Lane, observer: LaneObserver?, isFirst: Bool) {
        (self.lane, eventLoop, surroundings) = (lane, lane.eventLoop, lane.surroundings)
        (configuration, logger, mailbox, jitter) = (lane.configuration, lane.logger, lane.mailbox, lane.jitter)
        self.observer = observer
        fleet = Fleet(lane, isFirst: isFirst)
        tokens = TokenSource(lane.surroundings.entropy)
        leases = LeaseSchedule(startingAt: lane.surroundings.now())
    }

    mutating func change(_ event: Lane.Event) { event(&self) }

    mutating func begin() {
        fleet.connecting.begin(at: surroundings.now(), timeout: configuration.client.connectTimeout, quorum: configuration.quorum)
        fleet.planHealthCheck(at: surroundings.now())
        heartbeat()
        report()
    }

    // MARK: Requests

    /// Handles the requests in the mailbox.
    mutating func drain() {
        guard !requests.isPaused else { return }
        tick { state in
            let isRest = state.requests.open(state.mailbox)
            var now = state.surroundings.now()
            while let requests = state.requests.next(at: now) {
                if requests.isEmpty { return state.readAnswers() }
                for request in requests { state.accept(request, at: now) }
                now = state.surroundings.now()
            }
            if isRest { state.lane.onLoop { $0.drain() } }
        }
    }

    /// Lets the loop read answers before it handles more requests.
    private func readAnswers() {
        lane.onLoop(in: .microseconds(100)) { state in
            state.requests.isPaused = false
            state.drain()
        }
    }

    // MARK: Ticks

    /// Runs something that lets leases act, and then carries out what they want.
    mutating func tick(_ body: Lane.Event = { _ in }) {
        body(&self)
        flush()
    }

    /// Lets those act that may, writes the collected requests, and sets the timer.
    private mutating func flush() {
        let now = surroundings.now()
        beginPostponedAttempts()
        letFollowersGoOn()
        fleet.write()
        fleet.reviewHealth(at: now)
        closeIfDrained(at: now)
        setAlarm(at: now)
        fleet.room = 0
        tokens.endTick()
        pauses.ran(at: now)
    }

    private mutating func setAlarm(at now: Instant) {
        let ring = { @Sendable [lane] in lane.enter { $0.sweep() } }
        guard !alarm.rings(at: now, on: eventLoop, ring) else { return }
        let next = min(leases.nextDeadline, closing.isOver ? .distantFuture : fleet.checkAt, closing.nextStage, readsClocksAt)
        // A client with leases notices soon after a suspension which of them are over.
        alarm.set(to: next, at: now, within: leases.openCount > 0 ? .seconds(1) : Nanoseconds(.max), on: eventLoop, ring)
    }

    /// A holder must soon learn that a clock was set forward, because its lock may be free now.
    private var readsClocksAt: Instant { leases.heldCount > 0 && !closing.isOver ? fleet.readsClocksAt : .distantFuture }

    /// Does what is due.
    private mutating func sweep() {
        alarm.stop()
        tick { state in
            let now = state.surroundings.now()
            state.fleet.connecting.check(at: now)
            state.fleet.detectSilence(at: now)
            state.fleet.reviewHealth(at: now)
            state.fleet.checkHealth(at: now)
            for id in state.leases.takeDue(at: now) {
                if let record = state.leases[id] { state.wake(record, at: now) }
            }
            state.fleet.check(at: now, somebodyWaits: !state.leases.lines.isEmpty)
            if now >= state.readsClocksAt { state.fleet.readClocks(at: now) }
        }
    }

    // MARK: Now and then

    /// Checks the nodes every two seconds. So an idle client notices an outage, and only a small clock step can pass for slewing.
    private mutating func heartbeat() {
        guard !closing.isOver else { return }
        fleet.verify()
        // The message says how much is left of a quarantine.
        fleet.publishOutage(at: surroundings.now())
        let next = eventLoop.scheduleTask(in: .seconds(2)) { [lane] in lane.enter { $0.heartbeat() } }
        next.futureResult.whenFailure { [lane] error in
            if case EventLoopError.shutdown = error { lane.enter { $0.loopEnds() } }
        }
        tick()
    }

    /// Reports to a metrics backend, if there is one: now, and then once a second until the lane is closed.
    private mutating func report() {
        guard let observer else { return }
        let now = surroundings.now()
        for node in fleet.nodes {
            if let roundTrip = node.roundTrip.take() { observer.note(.answered(node.id, after: roundTrip)) }
            node.verify()
        }
        observer.report(fleet.report(at: now))
        lane.onLoop(in: .seconds(1)) { $0.report() }
        tick()
    }
}
