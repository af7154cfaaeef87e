public import Logging
public import NIOCore
import RedlockCore
package import RedlockNode
import Synchronization

/// A client for distributed locks over N independent Redis or Valkey nodes.
///
/// A client holds a lock when a quorum, more than half of the nodes, has stored its key. The lock is valid for its ttl,
/// minus the time spent acquiring it and an allowance for clock drift. <doc:Guarantees> says what that promises.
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
/// The client connects in the background and never stops reconnecting, so a node that is down rejoins when it comes
/// back. One client can be shared by any number of tasks.
///
/// <doc:TakingLocks> says which call to use.
public final class Redlock: Sendable {
    let runtime: ClientRuntime
    let acquirer: LockAcquirer
    let semaphores = SemaphoreCache()

    var bodies: BodyRunner { BodyRunner(runtime: runtime) }

    /// Creates a client, which connects in the background and does not wait for the nodes.
    ///
    /// Metrics and traces go to the backends that the process has bootstrapped at this moment. <doc:Monitoring> lists the
    /// metrics and spans.
    ///
    /// - Parameters:
    ///   - configuration: The nodes, and settings that have defaults.
    ///   - logger: Receives problems with nodes as errors and warnings. Its handler may block without delaying a lease.
    ///   - eventLoopGroup: The threads on which the client works; by default, the library's own. No code may block the
    ///     threads of a group that you supply, because no lease is extended meanwhile. Shut down the client before the
    ///     group.
    /// - Throws: ``RedlockError`` with `invalidConfiguration`; the message says what to change.
    public convenience init(
        configuration: RedlockConfiguration, logger: Logger = Logger(label: "redlock"),
        eventLoopGroup: (any EventLoopGroup)? = nil
    ) throws(RedlockError) {
        try self.init(configuration, logger: logger, on: eventLoopGroup, in: .current, isObserved: true)
    }

    /// Creates a client with the default settings, which connects in the background and does not wait for the nodes.
    ///
    /// - Parameters:
    ///   - nodes: The URLs of the nodes. <doc:YourRedis> says which URL to write.
    ///   - logger: Receives problems with nodes as errors and warnings.
    ///   - eventLoopGroup: The threads on which the client works, which must never be blocked; by default, the
    ///     library's own.
    /// - Throws: ``RedlockError`` with `invalidConfiguration`; the message says what to change.
    public convenience init(
        nodes: [String], logger: Logger = Logger(label: "redlock"), eventLoopGroup: (any EventLoopGroup)? = nil
    ) throws(RedlockError) {
        try self.init(configuration: RedlockConfiguration(nodes: nodes), logger: logger, eventLoopGroup: eventLoopGroup)
    }

    /// Creates a client whose clock, randomness and connections come from `environment`, as the simulator needs.
    ///
    /// - Parameter isObserved: Whether the client reports to the metrics backend and the tracer of the process.
    package init(
        _ configuration: RedlockConfiguration, logger: Logger, on eventLoops: (any EventLoopGroup)?,
        in environment: ClientEnvironment, isObserved: Bool = false
    ) throws(RedlockError) {
        runtime = try ClientRuntime(configuration, logger: logger, on: eventLoops, in: environment, isObserved: isObserved)
        acquirer = LockAcquirer(in: runtime, isTraced: isObserved)
    }

    /// An executor that runs tasks on the client's event loop, for tasks that do little but acquire and release locks.
    ///
    /// Use it with `withTaskExecutorPreference(redlock.executor)`, which saves two thread switches for each request.
    /// With several ``RedlockConfiguration/lanes``, this is the first of the event loops.
    ///
    /// > Warning: Never block this thread. While it is blocked, no lease is extended and no holder is notified of a
    /// > loss.
    public var executor: any TaskExecutor { runtime.coordinators[0].executor }

    /// The event loops of the coordinators, for tests that freeze a client.
    package var eventLoops: [any EventLoop] { runtime.coordinators.map(\.eventLoop) }

    /// Counts of the grants, extensions and losses since this client was created.
    public var statistics: RedlockStatistics {
        runtime.coordinators.reduce(RedlockStatistics()) { sum, coordinator in sum + coordinator.statistics.withLock(\.self) }
    }

    /// The reason why no lock can be acquired at the moment, or nil if a quorum of the nodes can vote.
    ///
    /// Reading it sends no request and never waits. The error is the one that a call would throw. Its text names the
    /// nodes, what is wrong with them, for how long, and what to do. There is also an error while a new client connects,
    /// and after ``shutdown(grace:)``.
    ///
    /// You can use it for a readiness check. But an outage makes all your processes unready at once, so do that only if
    /// they can do nothing without locks.
    ///
    /// A broken connection counts once reconnecting has failed. Nodes that go silent or refuse writes count as soon as
    /// a call runs into them, and within three seconds if there are no calls.
    public var outage: RedlockError? { runtime.outage }
}
