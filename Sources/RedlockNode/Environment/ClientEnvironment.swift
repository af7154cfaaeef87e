package import NIOCore
package import RedlockCore

/// A client's dependencies on the outside world: clocks, randomness, connections and threads. The simulator and tests
/// in virtual time replace them.
package struct ClientEnvironment: Sendable {
    /// The environment for clients that the current task creates.
    @TaskLocal package static var current = real

    /// Reads the monotonic clock on which all lease decisions are based; see `BootClock`.
    package let now: @Sendable () -> Instant
    /// Reads the wall clock, in microseconds since 1970. Lease validity never depends on it.
    package let wallClock: @Sendable () -> Int64
    /// Fills memory with unpredictable bytes, at most 256 at once.
    package let entropy: @Sendable (UnsafeMutableRawBufferPointer) -> Void
    package let transport: any NodeTransport
    /// Runs user code that may block, such as a cancellation handler, on a thread where it delays nothing else.
    package let runUserCode: @Sendable (@escaping @Sendable () -> Void) -> Void
    /// Creates the event loop of a coordinator; nil to use a real one.
    package let makeEventLoop: (@Sendable () -> any EventLoop)?
    /// The executor of the tasks that the client starts, such as the body of a `withLock`; nil for the global executor.
    package var taskExecutor: (any TaskExecutor)?
    /// How long until a client next checks idle nodes. A test that advances by hours lengthens this, because the checks
    /// would take most of its time.
    package var heartbeatInterval: @Sendable () -> Nanoseconds = { ClientEnvironment.usualHeartbeatInterval }

    /// The time between two checks of idle nodes, which bounds how late an idle client notices an outage.
    package static let usualHeartbeatInterval = Nanoseconds.seconds(2)

    package init(
        now: @escaping @Sendable () -> Instant, wallClock: @escaping @Sendable () -> Int64,
        entropy: @escaping @Sendable (UnsafeMutableRawBufferPointer) -> Void, transport: any NodeTransport,
        runUserCode: @escaping @Sendable (@escaping @Sendable () -> Void) -> Void = { UserThreads.shared.run($0) },
        makeEventLoop: (@Sendable () -> any EventLoop)? = nil
    ) {
        self.now = now
        self.wallClock = wallClock
        self.entropy = entropy
        self.transport = transport
        self.runUserCode = runUserCode
        self.makeEventLoop = makeEventLoop
    }

    /// The production environment: this machine's clocks, the operating system's entropy, and sockets.
    package static let real = ClientEnvironment(
        now: { BootClock.now() },
        wallClock: { System.wallClock() / 1_000 },
        entropy: { System.fillWithEntropy($0) },
        transport: SocketTransport(),
        // Reading `shared` here starts the standby thread with the first client, before the system can run out of
        // threads.
        runUserCode: UserThreads.shared.run)

    /// Whether the client's tasks, timers and nodes share one thread, which moves the clock while they all wait.
    package var isInVirtualTime: Bool { taskExecutor != nil }

    /// Draws 64 random bits, for an ID or as the seed of jitter.
    package func seed() -> UInt64 {
        var seed: UInt64 = 0
        withUnsafeMutableBytes(of: &seed) { entropy($0) }
        return seed
    }
}
