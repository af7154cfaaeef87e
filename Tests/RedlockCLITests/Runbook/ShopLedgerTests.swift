import RedisServers
import Redlock
import TestSupport
import Testing

extension EndToEnd {
    /// Follows the step of Changes.md for a ledger that an earlier version of the shop has written.
    @Suite(.takesTurns, .timeLimit(.minutes(2))) struct ShopLedgerTests {
        @Test func `the step copies only the shop's payments, replaces nothing, and fails if it cannot log in`() async throws {
            let command = try MarkdownArticle("Changes.md").block("sh", containing: "payments/")
            try await withRedisServer(.init(password: "sesame")) { server in
                func copy(password: String) async throws -> Program.Result {
                    let url = "redis://default:\(password)@127.0.0.1:\(server.port)"
                    return try await Program(variables: ["PATH": Program.searchPath, "LEDGER": url]).shell(command)
                }
                let ledger = try await RedisFencingGuard(server.url)
                for order in ["5", "042", "7"] { try await ledger.set(order, to: "paid", fencingToken: 1) }
                _ = try await ledger.get("6", fencingToken: 1)
                // Other programs have written these.
                try await server.perform("MSET", "2001", "paid", "payments/7", "other")

                #expect(try await copy(password: "wrong").status != 0)
                #expect(try await copy(password: "sesame").output == "2\n")
                let expected = ["5": "paid", "42": "paid", "7": "other", "6": nil, "2001": nil]
                for (order, value) in expected { #expect(try await ledger.get("payments/\(order)", fencingToken: 1) == value) }
            }
        }
    }
}
