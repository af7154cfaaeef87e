import Dispatch
import NIOCore
import Redlock
import RedlockTesting
import TestSupport
import Testing

/// The body of `withLock` can begin on its caller's thread. These tests use real threads, because that never happens in
/// virtual time.
@Suite(.takesTurns, .timeLimit(.minutes(1))) struct BodyTaskTests {
    /// Spins without suspending until the task is cancelled, or for half a minute. Returns whether it was cancelled.
    private static func spinUntilCancelled() -> Bool {
        let deadline = ContinuousClock.now + .seconds(30)
        while !Task.isCancelled, ContinuousClock.now < deadline {}
        return Task.isCancelled
    }

    @Test func `a body that never suspends is cancelled when its lease ends, and its caller is not`() async throws {
        try await withClient { _, redlock in
            let options = LeaseOptions(extendsItself: false, safetyMargin: .milliseconds(1_500))
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.withLock("job", ttl: .seconds(3), options: options) { lease in
                    #expect(Self.spinUntilCancelled())
                    #expect(lease.remainingValidity < .seconds(2), "it was cancelled long before the safety margin")
                }
            }
            #expect(error?.code == .lost)
            #expect(!Task.isCancelled)
        }
    }

    @Test func `a body that never suspends is cancelled with its caller`() async throws {
        try await withClient { _, redlock in
            let caller = Shared<Task<Bool, any Error>?>(nil)
            let (permission, permit) = AsyncStream.makeStream(of: Void.self)
            let task = Task {
                for await _ in permission {}
                return try await redlock.withLock("job") {
                    DispatchQueue.global().async { caller.withLock { $0 }?.cancel() }
                    return Self.spinUntilCancelled()
                }
            }
            caller.withLock { $0 = task }
            permit.finish()
            let wasCancelled = try await task.value
            #expect(wasCancelled)
        }
    }

    /// Swift treats task-local values specially if they are bound directly in a task group's body.
    @Test func `a body's child tasks find its lease, also if the call is made inside a task group`() async throws {
        try await withClient { _, redlock in
            try await withThrowingTaskGroup(of: Bool.self) { _ in
                let isSameLease = try await redlock.withLock("job") { lease in
                    try await withThrowingTaskGroup(of: Bool.self) { group in
                        group.addTask { try await redlock.withLock("job", options: .reentrant) { $0 === lease } }
                        return try await group.next()
                    }
                }
                #expect(isSameLease == true)
            }
        }
    }

    @Test func `the body of a caller on the client's executor does not run on the event loop`() async throws {
        try await withClient { _, redlock in
            let isOnLoop = try await withTaskExecutorPreference(redlock.executor) {
                try await redlock.withLock("job") { redlock.eventLoops[0].inEventLoop }
            }
            #expect(!isOnLoop)
        }
    }

    @Test func `a concurrent body does not run on the thread of its caller's actor`() async throws {
        /// An actor on an event loop, so that a body can tell whether it runs on the actor's thread.
        actor Caller {
            let loop: any EventLoop
            nonisolated var unownedExecutor: UnownedSerialExecutor { loop.executor.asUnownedSerialExecutor() }

            init(loop: any EventLoop) { self.loop = loop }

            func lock(_ redlock: Redlock, _ body: @escaping @Sendable @concurrent (Lease) async -> Bool) async throws -> Bool {
                try await redlock.withLock("job") { await body($0) }
            }
        }
        try await withClient { _, redlock in
            let loop = redlock.eventLoops[0]
            let isOnLoop = try await Caller(loop: loop).lock(redlock) { _ in loop.inEventLoop }
            #expect(!isOnLoop)
        }
    }
}
