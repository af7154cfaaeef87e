#if os(Linux)
import Foundation
import RedisServers
import TestSupport
import Testing

/// Checks the compiler's diagnostics for common mistakes in using the library.
@Suite("Messages of the compiler", .takesTurns)
struct CompilerMessageTests {
    /// Source code in which each wrong line ends with its expected diagnostic. No other diagnostic may appear.
    private let mistakes = """
        import Redlock

        final class Order: Sendable {
            func charge() async throws -> Int { 1 }
        }

        func inTheBody(_ redlock: Redlock, _ order: Order) async throws {
            try await redlock.withLock("a") { lease in
                print(lease.owner)  //: value of type 'Redlock.Lease' has no member 'owner'
            }
            try await redlock.withLock(["a", "b"]) { print($0.owner) }  //: value of type 'Redlock.Lease' has no member 'owner'
            let sum = try await redlock.withLock("a", waiting: .zero) { lease in
                let sum = try await order.charge()
                print(lease.owner)  //: value of type 'Redlock.Lease' has no member 'owner'
                return sum
            }
            try await redlock.withLockIfAvailable("a", .shared) { lease in
                print(lease.owner, sum)  //: value of type 'Redlock.Lease' has no member 'owner'
            }
            try await redlock.withUninterruptedLock("a") { lease in
                print(lease.owner)  //: value of type 'Redlock.Lease' has no member 'owner'
            }
            try await redlock.lead("a") { term in
                print(term.token)  //: value of type 'Redlock.LeaderTerm' has no member 'token'
            }
            try await redlock.semaphore("a", permits: 2).withPermit { permit in
                print(permit.number)  //: value of type 'RedlockSemaphore.Permit' has no member 'number'
            }
        }

        func withoutLease(_ redlock: Redlock, _ order: Order) async throws {
            try await redlock.withLock("a") { order.pay() }  //: value of type 'Order' has no member 'pay'
            try await redlock.withLock("a") { print(lease.fencingToken) }  //: cannot find 'lease' in scope
            _ = try await redlock.withLock("a") { try order.charge() }  //: expression is 'async' but is not marked with 'await'
            if let sum = try await redlock.withLockIfAvailable("a", { try await order.pay() }) {  //: value of type 'Order' has no member 'pay'
                print(sum)
            }
        }

        func results(_ redlock: Redlock, _ order: Order) async throws -> String {
            var count = 0
            try await redlock.withLock("a") { _ in
                count += 1  //: mutation of captured var 'count' in concurrently-executing code
            }
            return try await redlock.withLock("a") { _ in
                let sum = try await order.charge()
                return sum  //: cannot convert value of type 'Int' to closure result type 'String'
            }
        }

        func wrongTypes(_ redlock: Redlock) async throws {
            try await redlock.withLock("a", ttl: 5) {}  //: cannot convert value of type 'Int' to expected argument type 'Duration'
            _ = try await redlock.acquire("a", ttl: 5)  //: cannot convert value of type 'Int' to expected argument type 'Duration'
        }
        """

    @Test("name the mistake", .enabledInCI(orIf: BuiltModules.hasExpectedWording, "the messages are those of Swift 6.3"))
    func mistakesAreNamed() throws {
        let file = FileManager.default.temporaryDirectory.appending(path: "redlock-mistakes-\(UUID().uuidString).swift")
        try Data(mistakes.utf8).write(to: file)
        defer { try? FileManager.default.removeItem(at: file) }
        let output = try BuiltModules.run(["swiftc", "-typecheck", "-swift-version", "6", file.path]).errors
        var said: [Int: [String]] = [:]
        for match in output.matches(of: /(?m)^\/.*\.swift:(\d+):\d+: (?:error|warning): (.*?)(?: \[#\w+\])?$/) {
            said[Int(match.1) ?? 0, default: []].append(String(match.2))
        }
        try #require(said.count > 1, "the compiler did not get as far as the mistakes: \(output)")
        for (index, line) in mistakes.split(separator: "\n", omittingEmptySubsequences: false).enumerated() {
            let expected = line.firstRange(of: "//: ").map { [String(line[$0.upperBound...])] }
            #expect(said[index + 1] == expected, "line \(index + 1): \(line)")
        }
    }
}
#endif
