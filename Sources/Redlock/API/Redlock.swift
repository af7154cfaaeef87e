public import Logging
public import NIOCore
import RedlockCore
package import RedlockNode
import Synchronization

/// A client for distributed locks over N independent Redis or Valkey nodes.
///
/// A client holds a lock when more than half of the nodes have stored its key. The lock is valid for its ttl, minus the time spent
/// acquiring it and an allowance for clock drift. See <doc:Guarantees> for what that promises.
///
/// ```swift
/// let nodes = ["redis://10.0.0.1", "redis://10.0.0.2", "redis://10.0.0.3"]
/// let redlock = try Redlock(nodes: nodes)
/// try await redlock.withLock("orders/42") { lease in
///     try await charge(order: 42, fencingToken: lease.fencingToken)
/// }
/// await redlock.shutdown()
/// ```
///
/// The client connects in the background, and reconnects forever. So a node that is down joins when it comes back. It is safe to use from any
/// number of tasks.
public final class Redlock: Sendable {
    let coordinators: [QuorumCoordinator]
    let configuration: ValidatedConfiguration
    /// Empty if the caller has given its own.
    private let threads: [CoordinatorThread]
    /// Those that somebody uses.
    let semaphores = Mutex<[SemaphoreID: WeakSemaphore]>([:])
    #if Services || Tracing
    private let tracer: LeaseTracer?
    #endif

    /// Makes a client. It connects in the background, and does not wait for the nodes.
    ///
    /// Metrics and traces go to the backends that the process has at this moment. <doc:Runbook> lists them.
    ///
    /// - Parameters:
    ///   - configuration: the nodes, and settings that have defaults.
    ///   - logger: gets problems with nodes as errors and warnings. A log handler may block.
    ///   - eventLoopGroup: the threads on which the client works. By default, these are the library's own. On threads that you give it, no
    ///     code may block, because no lease can be extended meanwhile. Shut down the client before the group.
    /// - Throws: `invalidConfiguration`; the message says what to change.
    public convenience init(
        configuration: RedlockConfiguration, logger: Logger = Logger(label: "redlock"),
        eventLoopGroup: (any EventLoopGroup)? = nil
    ) throws(RedlockError) {
        try self.init(configuration, logger: logger, on: eventLoopGroup, in: .current, isObserved: true)
    }

    /// The same in other surroundings, for the simulator. `isObserved` lets it report to the metrics backend and the tracer of the process.
    package init(
        _ configuration: RedlockConfiguration, logger: Logger, on eventLoops: (any EventLoopGroup)?, in environment: ClientEnvironment,
        isObserved: Bool = false
    ) throws(RedlockError) {
        let validated = try ValidatedConfiguration(configuration)
        let log = LogQueue(logger)
        #if Services || Metrics
        let record = isObserved ? MetricsRecorder(nodes: validated.endpoints)?.record : nil
        #else
        let record: (@Sendable (MetricsReport) -> Void)? = nil
        #endif
        var lanes: [QuorumCoordinator] = []
        threads = eventLoops == nil && environment.makeEventLoop == nil ? (0..<configuration.lanes).map { _ in CoordinatorThread() } : []
        for index in 0..<configuration.lanes {
            let eventLoop = environment.makeEventLoop?() ?? eventLoops?.next() ?? threads[index].eventLoop
            lanes.append(try QuorumCoordinator(validated, on: eventLoop, in: environment, logger: log))
        }
        self.configuration = validated
        self.coordinators = lanes
        #if Services || Tracing
        tracer = isObserved ? LeaseTracer(nodes: validated.endpoints) : nil
        #endif
        for (index, coordinator) in lanes.enumerated() {
            coordinator.connect(
                observer: record.map { MetricsCollector(nodes: validated.endpoints.count, record: $0) }, isFirst: index == 0)
        }
    }

    /// Makes a client with the default settings. ``RedlockConfiguration/nodes`` describes the URLs.
    public convenience init(
        nodes: [String], logger: Logger = Logger(label: "redlock"), eventLoopGroup: (any EventLoopGroup)? = nil
    ) throws(RedlockError) {
        try self.init(configuration: RedlockConfiguration(nodes: nodes), logger: logger, eventLoopGroup: eventLoopGroup)
    }

    /// The client's thread, for tasks that do little else than acquire and release locks.
    ///
    /// Use it with `withTaskExecutorPreference(redlock.executor)`. It saves two switches between threads for each request.
    ///
    /// > Warning: Never block this thread. While it is blocked, no lease is extended, and no holder is told of a loss.
    public var executor: any TaskExecutor { coordinators[0].executor }

    /// Where it works, for tests that freeze it.
    package var eventLoops: [any EventLoop] { coordinators.map(\.eventLoop) }

    /// What this client has done so far.
    public var statistics: RedlockStatistics {
        coordinators.reduce(RedlockStatistics()) { sum, coordinator in sum + coordinator.statistics.withLock(\.self) }
    }

    /// Why no lock can be taken now; nil if locks can be taken. For the readiness check of a service.
    ///
    /// It asks no node, and never waits. The error is the one that a call would throw: its text names the nodes, what is wrong with them,
    /// for how long, and what to do. It is also there while a new client connects, and after ``shutdown(grace:)``. A connection that breaks
    /// counts when it cannot be made again. Nodes that go silent or refuse writes count as soon as a call meets them, and within three seconds
    /// without calls.
    public var outage: RedlockError? { coordinators.lazy.compactMap { coordinator in coordinator.outage.withLock { $0 } }.first }

    deinit {
        for coordinator in coordinators { coordinator.submit(.shutDown(Self.grace, nil)) }
    }

    /// Waits for a lock and takes it.
    ///
    /// **Guaranteed:** when this returns, the lock is held. ``Lease/remainingValidity`` says for how long. When this throws, the lock is
    /// not held, and everything that was stored is undone, even on nodes that did not answer. Clients that wait get the lock in the order
    /// in which they asked, to within a few milliseconds: see <doc:Family>.
    ///
    /// - Parameters:
    ///   - resource: the name to lock: 1 to 65,536 bytes of UTF-8, with the prefix.
    ///   - mode: whether to hold the lock alone, which is the default, or to share it: see <doc:Family>.
    ///   - ttl: how long the nodes keep the lock if nobody extends or releases it: 10 ms to `maxTTL`, in whole milliseconds. By default 30 s,
    ///     or `maxTTL` if that is less.
    ///   - waiting: how long to wait while another client holds the lock, or while nodes are down. The default is
    ///     ``RedlockConfiguration/waiting``. The call takes at most this time and two attempt timeouts. With `.zero` it tries
    ///     once, as `tryAcquire` does. ``RedlockConfiguration/waitingForNodes`` can set another limit for nodes.
    ///   - options: how the lease is kept. By default, it extends itself until you release it. If you give a `ttl`, the default is `.manual`.
    /// - Throws: `contended` (worth retrying), `unreachable` (worth retrying when the nodes are back), `expired` (use a longer ttl),
    ///   `nested` if a `withLock` around this call holds the lock, `cancelled`, `shutDown` or `invalidConfiguration`.
    public func acquire(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil, options: LeaseOptions? = nil
    ) async throws(RedlockError) -> Lease {
        try await acquire(try request(resource, mode, ttl: ttl, waiting: waiting, options ?? .usual(ttl: ttl)))
    }

    /// The same for a name whose key is known.
    func acquire(_ request: LockRequest) async throws(RedlockError) -> Lease {
        try refuseNesting(request)
        let startedAt = now
        do {
            return try await take(request, startedAt: startedAt, giveUpAt: startedAt + (try configuration.waiting(request.waiting)))
        } catch  where error.code == .cancelled && !Task.isCancelled && request.onGracefulShutdown != .stops {
            // The service began to end, maybe before the nodes had answered at all. A free lock is still granted.
            let startedAt = now
            do { return try await take(request, startedAt: startedAt, giveUpAt: startedAt) } catch  where error.code == .contended {}
            throw error
        } catch {
            throw explainNesting(error, request)
        }
    }

    /// Tries once to take a lock, without waiting for it.
    ///
    /// It takes about one round trip. If several clients ask at the same moment and none gets enough nodes, they ask again until one has the
    /// lock. With slow nodes, that can take two attempt timeouts. Before that it may have to wait for its turn, if the client is still
    /// connecting or asks for more locks than its nodes can handle. It waits for at most ``RedlockConfiguration/waiting``, and then reports
    /// `unreachable`. It guarantees the same as
    /// ``acquire(_:_:ttl:waiting:options:)-(String,_,_,_,_)``.
    ///
    /// - Returns: the lease, or nil if another client has the lock or has just got it. A shared lock is also refused while another client
    ///   waits to have it alone.
    /// - Throws: the same as `acquire`, except `contended`.
    public func tryAcquire(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration? = nil, options: LeaseOptions? = nil
    ) async throws(RedlockError) -> Lease? {
        try await tryAcquire(try request(resource, mode, ttl: ttl, options ?? .usual(ttl: ttl)))
    }

    func tryAcquire(_ request: LockRequest) async throws(RedlockError) -> Lease? {
        do {
            return try await attempt(request)
        } catch  where error.code == .contended {
            return nil
        }
    }

    /// Tries once to take a lock, and throws `contended` if another client has it.
    func attempt(_ request: LockRequest) async throws(RedlockError) -> Lease {
        try await take(request, startedAt: now, giveUpAt: nil)
    }

    /// How long an attempt of a call with several requests may be postponed, while the client connects or is overloaded.
    func timeToBegin(within limits: CallLimits) -> Nanoseconds { limits.waiting(at: now) + configuration.attemptTimeout / 2 }

    private func take(_ request: LockRequest, startedAt: Instant, giveUpAt: Instant?) async throws(RedlockError) -> Lease {
        let endsWithService = request.onGracefulShutdown != .keepsWaiting
        let isEnding = endsWithService && GracefulShutdown.hasBegun
        let giveUpAt = giveUpAt.map { isEnding ? startedAt : $0 }
        var terms = try configuration.leaseParameters(request, startedAt: startedAt, giveUpAt: giveUpAt)
        if isEnding { terms.waitingForNodes = nil }
        let waits = giveUpAt != nil && !isEnding || terms.waitingForNodes ?? .zero > .zero
        let watchesService = waits && endsWithService
        // The first attempt may last until one attempt timeout after `giveUpAt`. This leaves it half of that time.
        let waiting = try configuration.waiting(request.waiting)
        let firstAttemptBy = giveUpAt.map { $0 + terms.attemptTimeout / 2 } ?? startedAt + waiting
        let coordinator = coordinator(of: request.key)
        #if Services || Tracing
        if let tracer {
            let record = LeaseRecord(
                request, coordinator: coordinator, terms: terms, startedAt: startedAt, firstAttemptBy: firstAttemptBy,
                journal: LeaseJournal())
            return try await tracer.trace(record) { watchesService ? await wait(for: record) : await ask(for: record) }.get()
        }
        #endif
        let record = LeaseRecord(request, coordinator: coordinator, terms: terms, startedAt: startedAt, firstAttemptBy: firstAttemptBy)
        return try (watchesService ? await wait(for: record) : await ask(for: record)).get()
    }

    /// Asks for the lock, and waits no longer than the service goes on.
    private func wait(for record: LeaseRecord) async -> Result<Lease, RedlockError> {
        let result = await GracefulShutdown.watch {
            await ask(for: record)
        } onBegin: {
            record.coordinator.submit(.cancel(record))
        }
        if case .failure(let error) = result, error.code == .cancelled, !Task.isCancelled {
            return .failure(GracefulShutdown.error(record.resource))
        }
        return result
    }

    private func ask(for record: LeaseRecord) async -> Result<Lease, RedlockError> {
        let result = await withTaskCancellationHandler {
            await record.coordinator.answer { .acquire(record, $0) }
        } onCancel: {
            record.coordinator.submit(.cancel(record))
        }
        return result.map { Lease(record, of: self) }
    }

    func coordinator(of key: LockKey) -> QuorumCoordinator {
        coordinators.count == 1 ? coordinators[0] : coordinators[Int(key.hash % UInt64(coordinators.count))]
    }

    func request(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration?, waiting: Duration? = nil, _ options: LeaseOptions
    ) throws(RedlockError) -> LockRequest {
        LockRequest(
            resource: resource, key: try configuration.key(resource), mode: mode,
            ttl: ttl ?? min(.seconds(30), configuration.maxTTL.duration), waiting: waiting, options: options,
            onGracefulShutdown: configuration.settings.waitsThroughShutdown ? .keepsWaiting : .takesOnlyFreeLock)
    }

    /// The service around the call is shutting down, so the call may only take what is free.
    var waitsNoLonger: Bool { GracefulShutdown.hasBegun && !configuration.settings.waitsThroughShutdown }

    /// The clock of all leases.
    var now: Instant { coordinators[0].environment.now() }

    /// Waits on the clock of all leases. It ends sooner if the task is cancelled, or the service or its event loop ends.
    func pause(until end: Instant) async {
        guard end > now else { return }
        let (isOver, finish) = AsyncStream.makeStream(of: Void.self)
        let timer = schedule(in: end - now) {}
        timer.futureResult.whenComplete { _ in finish.finish() }
        await GracefulShutdown.watch {
            for await _ in isOver {}
        } onBegin: {
            finish.finish()
        }
        timer.cancel()
    }

    /// Calls `task` after this time, on the event loop.
    func schedule(in span: Nanoseconds, _ task: @escaping @Sendable () -> Void) -> Scheduled<Void> {
        coordinators[0].eventLoop.scheduleTask(in: .nanoseconds(max(span.count, 0)), task)
    }

    /// Tells the metrics how a call has ended for which there may have been several requests.
    func noteEnd(of callStartedAt: Instant, _ failure: RedlockError? = nil, wasTaken: Bool) {
        let attempts = max(failure?.attempts ?? 1, 1)
        coordinators[0].submit(.note(.acquired(failure: failure?.code, after: now - callStartedAt, attempts: attempts, wasTaken: wasTaken)))
    }

    /// The client was shut down, and asks the nodes nothing more.
    var isClosed: Bool { coordinators.contains(where: \.mailbox.isClosed) }

    func randomNumber() -> UInt64 { coordinators[0].environment.seed() }

    private static let grace = Nanoseconds.seconds(5)

    /// Ends the client, and gives back what it holds.
    ///
    /// It takes no new work. Calls that wait for a lock throw `shutDown`. Holders are told to stop, as if their leases were lost:
    /// the bodies of `withLock` are cancelled. From then on no lease is extended. Holders then have `grace` to end, or until the
    /// end of their validity if that comes first. Every lock that they release is free for others at once.
    ///
    /// It returns as soon as all have ended, and after `grace` and one attempt timeout at the latest. A lock that is held even
    /// then is not deleted from the nodes, so that its holder stays protected until the validity ends. Release leases that you
    /// acquired by hand before you call this, or it waits for them. May be called more than once; the shortest `grace` counts.
    ///
    /// - Parameter grace: how long holders have to end. 5 s by default.
    public func shutdown(grace: Duration = .seconds(5)) async {
        let grace = max(Nanoseconds(grace), .zero)
        // All lanes are told first, so that they end side by side.
        for coordinator in coordinators { coordinator.submit(.shutDown(grace, nil)) }
        for semaphore in semaphores.withLock({ $0.values.compactMap(\.value) }) { semaphore.line.close() }
        for coordinator in coordinators {
            await coordinator.answer { (call: SuspendedCall<Void>) in .shutDown(grace, call) }
        }
    }
}
