import Foundation
import TestSupport
import Testing

@testable import RedisServers
@testable import RedlockBench

/// The SQL of Fencing.md and Runbook.md, run by PostgreSQL. `SQLFencingTests` has the races, on SQLite.
@Suite(.takesTurns) struct PostgresFencingTests {
    @Test(.long) func `each statement accepts its holder twice, and no earlier one`() async throws {
        let blocks = try Repository.text("Sources/Redlock/Redlock.docc/Fencing.md").matches(of: /(?s)```sql\n(.*?)```/)
        var statements = ["CREATE TABLE stock (id INTEGER PRIMARY KEY, amount INTEGER NOT NULL)", "INSERT INTO stock VALUES (1, 10)"]
        var expected: [String] = []
        for (index, block) in blocks.enumerated() {
            let sql = String(block.1).replacing(":resource", with: "'orders'").replacing(/:id|:amount/, with: "1")
            guard sql.contains(":token") else {
                statements.append(sql)
                continue
            }
            let token = 1_764_000_000_000_000 + index
            statements += [0, token, token, token - 1].map { sql.replacing(":token", with: "\($0)") }
            expected += ["UPDATE 0", "UPDATE 1", "UPDATE 1", "UPDATE 0"]
        }
        try #require(!expected.isEmpty)

        // The step after a forced release raises a lower fence, and leaves a higher one.
        let runbook = try Repository.text("Sources/Redlock/Redlock.docc/Runbook.md")
        let raise = try String(#require(runbook.firstMatch(of: /(?s)```sql\n(.*?)```/)).1)
        statements += ["INSERT INTO fences VALUES ('nightly-report', 1)", raise, raise, "UPDATE fences SET token = token + 1", raise]
        expected += ["UPDATE 1", "UPDATE 0", "UPDATE 2", "UPDATE 0"]

        let server = try await BlockingQueue().run { try PostgresServer() }
        defer { server.stop() }
        let options = ["-X", "-h", server.directory, "-U", "bench", "-d", "postgres", "-v", "ON_ERROR_STOP=1"]
        let output = try await Program("psql").run(options + statements.flatMap { ["-c", $0] }, seconds: 120)
        #expect(output.components(separatedBy: "\n").filter { $0.hasPrefix("UPDATE") } == expected, "\(output)")
    }
}
