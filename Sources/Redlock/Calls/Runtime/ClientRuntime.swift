import Logging
import NIOCore
import RedlockCore
import RedlockNode
import Synchronization

/// A client's running coordinators, and the time, randomness and reporting for code in a caller's task.
///
/// All of that goes through the coordinators' `ClientEnvironment` and event loops, so that the same code runs in virtual
/// time. `Redlock`, its leases, semaphores and leader streams keep the runtime alive.
/// The runtime shuts down when the last of them is gone.
final class ClientRuntime: Sendable {
    /// One quorum coordinator for each of the configured `lanes`. A lock's key determines which one serves it.
    let coordinators: [QuorumCoordinator]
    let configuration: ValidatedConfiguration
    /// The library's threads that this client occupies. Empty if the user or a test supplies the event loops.
    private let threads: [CoordinatorThread]
    private let hasMetrics: Bool
    private let reportedMistakes = Mutex(Set<Mistake>())

    /// Validates the configuration, and starts the coordinators.
    ///
    /// - Parameter isObserved: Whether the client reports to the metrics backend of the process.
    init(
        _ configuration: RedlockConfiguration, logger: Logger, on eventLoops: (any EventLoopGroup)?,
        in environment: ClientEnvironment, isObserved: Bool
    ) throws(RedlockError) {
        let validated = try ValidatedConfiguration(configuration)
        let logQueue = LogQueue(logger)
        #if Services || Metrics
        let name = configuration.connection.clientName
        let recordMetrics = isObserved ? MetricsRecorder.make(client: name, nodes: validated.endpoints)?.record : nil
        #else
        let recordMetrics: (@Sendable (MetricsReport) -> Void)? = nil
        #endif

        let needsOwnThreads = eventLoops == nil && environment.makeEventLoop == nil
        threads = needsOwnThreads ? (0..<configuration.lanes).map { _ in CoordinatorThread() } : []
        var coordinators: [QuorumCoordinator] = []
        let client = Lane.Client()
        for index in 0..<configuration.lanes {
            let eventLoop = environment.makeEventLoop?() ?? eventLoops?.next() ?? threads[index].eventLoop
            let lane = Lane(index: index, client: client)
            coordinators.append(try QuorumCoordinator(validated, on: eventLoop, in: environment, logger: logQueue, lane: lane))
        }
        hasMetrics = recordMetrics != nil
        self.configuration = validated
        self.coordinators = coordinators

        for (index, coordinator) in coordinators.enumerated() {
            let collector = recordMetrics.map {
                MetricsCollector(nodes: validated.endpoints.count, isFirst: index == 0, on: coordinator.eventLoop, record: $0)
            }
            coordinator.connect(observer: collector, isFirst: index == 0)
        }
    }

    deinit {
        for coordinator in coordinators { coordinator.submit(.shutDown(Self.graceAfterDeinit, awaitsBodies: false, nil)) }
    }

    /// The grace period of the shutdown that begins when the runtime is deallocated.
    private static let graceAfterDeinit = Nanoseconds.seconds(5)

    // MARK: Coordinators

    /// The coordinator that serves all of this client's requests for `key`.
    func coordinator(of key: LockKey) -> QuorumCoordinator {
        coordinators.count == 1 ? coordinators[0] : coordinators[Int(key.hash % UInt64(coordinators.count))]
    }

    /// Why a coordinator cannot acquire locks at the moment; nil if each has a quorum.
    var outage: RedlockError? {
        // A lazy `compactMap` would read the outage twice, and trap if it ended in between.
        for coordinator in coordinators {
            if let outage = coordinator.outage.withLock({ $0 }) { return outage }
        }
        return nil
    }

    /// Whether the nodes are worth reading. A conflicting client causes an outage, but stops only acquisitions.
    var mayRead: Bool { outage == nil || coordinators[0].lane.client.refusingLanes.load(ordering: .relaxed) > 0 }

    /// Whether at least one coordinator has completed its shutdown.
    var isClosed: Bool { coordinators.contains(where: \.mailbox.isClosed) }

    /// What a graceful shutdown does to the waits of this client's calls, apart from `lead` and `every`.
    var shutdownPolicy: ShutdownPolicy { configuration.settings.waitsThroughShutdown ? .keepsWaiting : .givesUp }

    /// Whether a graceful shutdown has ended the calling task's wait, so that the call may only take a free lock.
    var mustStopWaiting: Bool { shutdownPolicy.endsWait }

    // MARK: Time and randomness

    /// The current time on the clock that measures the validity of leases.
    var now: Instant { coordinators[0].environment.now() }

    /// The executor preference for the client's unstructured tasks, which keeps them on the thread of a test in virtual
    /// time.
    var taskExecutor: (any TaskExecutor)? { coordinators[0].environment.taskExecutor }

    /// A random number from the client's environment, which is reproducible in a simulation.
    func randomNumber() -> UInt64 { coordinators[0].environment.seed() }

    /// Sleeps until `end`. Returns sooner if the task is cancelled, or if the event loop shuts down. A client that is
    /// closed does not begin to sleep.
    ///
    /// - Parameter policy: Whether a graceful shutdown ends the sleep; nil for the client's `shutdownPolicy`.
    func sleep(until end: Instant, atShutdown policy: ShutdownPolicy? = nil) async {
        guard end > now else { return }
        let (wakeUp, continuation) = AsyncStream.makeStream(of: Void.self)
        let timer = schedule(in: end - now) {}
        timer.whenOver { continuation.finish() }
        await (policy ?? shutdownPolicy).watch {
            for await _ in wakeUp {}
        } onEnd: {
            continuation.finish()
        }
        timer.cancel()
    }

    /// Runs `task` on the first coordinator's event loop after `delay`, or here and now if that coordinator is closed.
    func schedule(in delay: Nanoseconds, _ task: @escaping @Sendable () -> Void) -> Timer {
        let coordinator = coordinators[0]
        let scheduled = coordinator.mailbox.whileOpen { coordinator.eventLoop.scheduleTask(in: .nanoseconds(max(delay.count, 0)), task) }
        if scheduled == nil { task() }
        return Timer(scheduled: scheduled, mailbox: coordinator.mailbox)
    }

    /// A timer of a caller's task, which can outlive the client. It leaves the event loop alone once the coordinator is closed,
    /// because SwiftNIO prints an error for any use of a loop that has shut down.
    struct Timer {
        fileprivate let scheduled: Scheduled<Void>?
        fileprivate let mailbox: Mailbox

        func cancel() { _ = mailbox.whileOpen { scheduled?.cancel() } }

        /// Calls `handler` when the timer fires, is cancelled or loses its event loop, or now if the coordinator is closed.
        fileprivate func whenOver(_ handler: @escaping @Sendable () -> Void) {
            guard let scheduled else { return handler() }
            let registered: Void? = mailbox.whileOpen { scheduled.futureResult.whenComplete { _ in handler() } }
            if registered == nil { handler() }
        }
    }

    // MARK: Reporting

    /// Records the outcome of a `CompositeCall` in the metrics, as one acquisition.
    ///
    /// - Parameters:
    ///   - failure: The error that the call throws; nil if it succeeded.
    ///   - wasTaken: Whether the call found a lock held by someone else.
    func recordEnd(of callStartedAt: Instant, _ failure: RedlockError? = nil, wasTaken: Bool) {
        let event = MetricsReport.Event.acquired(
            failure: failure?.code, after: now - callStartedAt, attempts: max(failure?.attempts ?? 1, 1), wasTaken: wasTaken)
        coordinators[0].submit(.note(event))
    }

    /// Submits a request that only feeds the metrics, unless there are none.
    func report(_ request: @autoclosure () -> CoordinatorRequest) {
        if hasMetrics { coordinators[0].submit(request()) }
    }

    func logWarning(_ message: Logger.Message, about resource: String) {
        coordinator(of: LockKey(resource)).logger.log(.warning, message, resource: resource)
    }

    /// A mistake in the user's code. A client warns of each only once, because it repeats with every call.
    enum Mistake: Hashable {
        case ignoredOption(String)
        case nameOfJobRecord
        case refusedByOwnLock
    }

    func warnOnce(of mistake: Mistake, _ message: @autoclosure () -> Logger.Message, about resource: String) {
        let isNew = reportedMistakes.withLock { $0.insert(mistake).inserted }
        if isNew { logWarning(message(), about: resource) }
    }
}
