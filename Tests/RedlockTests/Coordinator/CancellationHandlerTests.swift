import Dispatch
import NIOCore
import NIOPosix
import Redlock
import RedlockTesting
import TestSupport
import Testing

/// Swift holds a task's status lock while the task's cancellation handlers run, and resuming the task takes the same lock.
@Suite(.takesTurns, .timeLimit(.minutes(1))) struct CancellationHandlerTests {
    @Test func `a handler that blocks around a waiting call does not stop the event loop`() async throws {
        let fleet = try await TestFleet(nodes: 3)
        // An event loop that no other test shares.
        let loops = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let redlock = try Redlock(configuration: fleet.configuration, eventLoopGroup: loops)
        let held = try await redlock.acquire("held", ttl: .seconds(50), options: .manual)
        let isWaiting = Shared(false)
        let handlerResult = Shared<DispatchTimeoutResult?>(nil)
        let (handlerStarts, handlerStart) = AsyncStream.makeStream(of: Void.self)
        let gate = DispatchSemaphore(value: 0)
        let waiter = Task {
            try await withTaskCancellationHandler {
                isWaiting.withLock { $0 = true }
                return try await redlock.acquire("held", waiting: .seconds(50))
            } onCancel: {
                handlerStart.finish()
                let result = gate.wait(timeout: .now() + 10)
                handlerResult.withLock { $0 = result }
            }
        }
        try await eventually("a waiting call") { isWaiting.withLock { $0 } }
        // A round trip, in which the call reaches the event loop.
        try await held.extend()
        DispatchQueue.global().async { waiter.cancel() }
        for await _ in handlerStarts {}

        let isExtended = (try? await held.extend()) != nil
        let extendedWhileBlocked = isExtended && handlerResult.withLock { $0 == nil }
        gate.signal()
        #expect(extendedWhileBlocked)
        let error = await #expect(throws: RedlockError.self) { try await waiter.value }
        #expect(error?.code == .cancelled)
        await held.release()
        await redlock.shutdown()
        try await loops.shutdownGracefully()
        withExtendedLifetime(fleet) {}
    }
}
