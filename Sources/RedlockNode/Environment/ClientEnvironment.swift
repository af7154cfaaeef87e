package import NIOCore
package import RedlockCore

/// What a client gets from outside: time, randomness, connections and threads. The simulator and tests in virtual time bring their own.
package struct ClientEnvironment: Sendable {
    /// Where clients are made that the present task makes.
    @TaskLocal package static var current = real

    /// The clock of all lease decisions; see `BootClock`.
    package let now: @Sendable () -> Instant
    /// Wall time in microseconds since 1970. Only the proposal of a fencing token uses it.
    package let wallClock: @Sendable () -> Int64
    /// Fills memory with unpredictable bytes, at most 256 at once.
    package let entropy: @Sendable (UnsafeMutableRawBufferPointer) -> Void
    package let transport: any NodeTransport
    /// Runs code of the user that may block, such as a cancellation handler, where it delays nobody.
    package let runUserCode: @Sendable (@escaping @Sendable () -> Void) -> Void
    /// Makes the event loop of a lane; nil for a real one.
    package let makeEventLoop: (@Sendable () -> any EventLoop)?
    /// Where the client's own tasks run, such as the body of a `withLock`; nil for the global executor.
    package var taskExecutor: (any TaskExecutor)?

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

    /// This machine's clocks, the operating system's entropy, and sockets.
    package static let real = ClientEnvironment(
        now: { BootClock.now() },
        wallClock: { System.wallClock() / 1_000 },
        entropy: { System.fillWithEntropy($0) },
        transport: SocketTransport(),
        // Starts the standby thread with the first client, before threads can have run out.
        runUserCode: UserThreads.shared.run)

    /// A seed for jitter.
    package func seed() -> UInt64 {
        var seed: UInt64 = 0
        withUnsafeMutableBytes(of: &seed) { entropy($0) }
        return seed
    }
}
