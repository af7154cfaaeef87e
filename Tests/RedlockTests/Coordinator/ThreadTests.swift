import Foundation
import NIOCore
import NIOPosix
import Redlock
import RedlockTesting
import TestSupport
import Testing

/// The threads on which a client works.
@Suite(.takesTurns, .timeLimit(.minutes(1))) struct ThreadTests {
    @Test func `resources on many coordinators exclude each other as on one`() async throws {
        try await withClient({ $0.lanes = 4 }) { _, redlock in
            var leases: [Lease] = []
            for index in 0..<20 { leases.append(try await redlock.acquire("r\(index)", ttl: .seconds(50), options: .manual)) }
            for index in 0..<20 { #expect(try await redlock.tryAcquire("r\(index)", ttl: .seconds(50), options: .manual) == nil) }
            for lease in leases { await lease.release() }
        }
    }

    @Test func `tasks on the client's own thread acquire and release locks as elsewhere`() async throws {
        try await withClient { _, redlock in
            try await withThrowingTaskGroup(of: Bool.self) { group in
                for task in 0..<20 {
                    group.addTask(executorPreference: redlock.executor) {
                        for _ in 0..<3 {
                            let lease = try await redlock.acquire(
                                "r\(task % 5)", ttl: .seconds(30), waiting: .seconds(50), options: .manual)
                            guard lease.isValid else { return false }
                            await lease.release()
                        }
                        return try await redlock.withLock("w\(task)", ttl: .seconds(30)) { $0.isValid }
                    }
                }
                for try await wasValid in group { #expect(wasValid) }
            }
        }
    }

    @Test func `a client works on the event loops that it is given, and leaves them to their owner`() async throws {
        let fleet = try await TestFleet(nodes: 3)
        let loops = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let redlock = try Redlock(configuration: fleet.configuration, eventLoopGroup: loops)
        let isOnLoop = try await redlock.withLock("stock", ttl: .seconds(10)) { _ in loops.next().inEventLoop }
        #expect(!isOnLoop, "a body that blocks would stop the extensions")
        let lease = try await redlock.acquire("kept", ttl: .seconds(60), options: .manual)
        await redlock.shutdown(grace: .zero)
        let answer = try await loops.next().submit { 42 }.get()
        #expect(answer == 42)
        try await loops.shutdownGracefully()
        // Whatever is asked of the client now has an answer, although nothing runs it any more.
        await lease.release()
        #expect(!lease.isValid)
        let error = await #expect(throws: RedlockError.self) { try await redlock.acquire("stock", ttl: .seconds(10), options: .manual) }
        #expect(error?.code == .shutDown)
        await redlock.shutdown()
    }

    /// How many threads this process has.
    private static func threads() throws -> Int { try FileManager.default.contentsOfDirectory(atPath: "/proc/self/task").count }

    @Test(.enabled(if: FileManager.default.fileExists(atPath: "/proc/self/task"), "needs /proc"))
    func `clients that end leave their threads to the next ones`() async throws {
        // In a process of its own, because other tests start threads, too.
        await #expect(processExitsWith: .success) {
            let fleet = try await TestFleet(nodes: 1)
            let before = try ThreadTests.threads()
            for _ in 0..<50 { try await withClient(of: fleet) { try await $0.withLock("job", ttl: .seconds(10)) { _ in } } }
            #expect(try ThreadTests.threads() < before + 40)
        }
    }
}
