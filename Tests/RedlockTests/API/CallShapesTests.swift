import Redlock
import RedlockTesting
import TestSupport
import Testing

/// The ways in which bodies can be written. Each must compile, also in later versions.
@Suite("Shapes of calls", .takesTurns, .timeLimit(.minutes(5)), .namesSeed)
struct CallShapesTests {
    /// Not Sendable, like the response of many web frameworks.
    private final class Response { var lines = ["first"] }

    private struct Bank: Sendable {
        func balance() -> Int { 1 }
        func load() async throws -> Int { 2 }
        func load(_ lease: Lease) async throws -> Int { lease.isValid ? 3 : 0 }
    }

    private actor Cart {
        private var items = 0

        func fill(_ redlock: Redlock) async throws -> Int {
            try await redlock.withLock("cart") { items += 1 }
            try await redlock.withLock("cart") { lease in if lease.isValid { items += 1 } }
            let response = try await redlock.withLock("cart") { _ in Response() }
            return items + response.lines.count
        }
    }

    @MainActor private final class Screen {
        private var count = 0

        func refresh(_ redlock: Redlock) async throws -> Int {
            try await redlock.withLock("screen") { count += 1 }
            try await redlock.withLockIfAvailable("screen") { _ in self.count += 1 }
            return count
        }
    }

    private func locked<Value: Sendable>(_ redlock: Redlock, _ body: @escaping @Sendable () async throws -> Value) async throws -> Value {
        try await redlock.withLock("a", waiting: nil, body)
    }

    private func leased<Value: Sendable>(
        _ redlock: Redlock, _ body: @escaping @Sendable (Lease) async throws -> Value
    ) async throws -> Value {
        try await redlock.withLock("a", .exclusive, body)
    }

    @Test("functions, closures with and without the lease, and wrappers")
    func shapes() async throws {
        try await withVirtualClient { _, redlock in
            let bank = Bank()
            let take: @Sendable (Lease) async throws -> Int = bank.load
            var results = [
                try await redlock.withLock("a") { 1 },
                try await redlock.withLock("a") { () in 1 },
                try await redlock.withLock("a") { () async throws -> Int in 1 },
                try await redlock.withLock("a") { _ in 1 },
                try await redlock.withLock("a") { $0.isValid ? 1 : 0 },
                try await redlock.withLock("a") { (lease: Lease) -> Int in
                    guard lease.isValid else { return 0 }
                    return 1
                },
                try await redlock.withLock("a", ttl: .seconds(10), bank.balance),
                try await redlock.withLock(["a", "b"]) { 1 },
                try await redlock.withUninterruptedLock("a", waiting: .seconds(10), bank.balance),
                try await redlock.semaphore("a", permits: 1).withPermit { 1 },
            ]
            #expect(results == Array(repeating: 1, count: 10))
            results = [try await redlock.withLock("a", ttl: .seconds(10), take), try await leased(redlock, bank.load)]
            #expect(results == [3, 3])
            #expect(try await locked(redlock) { try await bank.load() } == 2)
            let value = try await redlock.withLockIfAvailable("a", { try await bank.load() })
            #expect(value == 2)
            try await confirmation("bodies whose result is discarded", expectedCount: 2) { hasRun in
                try await redlock.withLockIfAvailable("a", .shared) { if $0.mode == .shared { hasRun() } }
                try await redlock.withLockIfAvailable(["a", "b"], .shared) { hasRun() }
            }
            let empty: Void? = try await redlock.withLockIfAvailable(["a", "b"], .shared) {}
            #expect(empty != nil)
            try await redlock.withLock("a") {}
        }
    }

    @Test("bodies on an actor use its state")
    func actors() async throws {
        try await withVirtualClient { fleet, redlock in
            let counts = [try await Cart().fill(redlock), try await fleet.withClockStopped { try await Screen().refresh(redlock) }]
            #expect(counts == [3, 2])
        }
    }

    /// As the handler of a web framework does.
    private func respond(_ redlock: Redlock) async throws -> Response {
        try await redlock.withLock("a") { lease in
            let response = Response()
            response.lines.append("\(lease.isValid)")
            return response
        }
    }

    @Test("a result need not be Sendable")
    func results() async throws {
        try await inEachOrder { fleet in
            let redlock = try Redlock(configuration: fleet.configuration)
            let response = try await respond(redlock)
            response.lines.append("last")
            #expect(response.lines == ["first", "true", "last"])
            let permitted = try await redlock.semaphore("reports", permits: 2).withPermitIfAvailable { Response() }
            #expect(permitted?.lines == ["first"])
            await redlock.shutdown()
        }
    }
}
