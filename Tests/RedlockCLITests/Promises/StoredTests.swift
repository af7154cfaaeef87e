import Foundation
import RedisServers
import Redlock
import TestSupport
import Testing

extension EndToEnd {
    /// Checks that data and files written by an earlier version are still understood.
    @Suite("Stored by an earlier version", .takesTurns, .timeLimit(.minutes(2)))
    struct StoredTests {
        @Test("locks, fencing counters and guarded values on the servers")
        func keys() async throws {
            try await withRedisFleet(3) { fleet in
                let commands = try Promises.lines("stored.txt").map { $0.split(separator: "\t").map(String.init) }
                for server in fleet.servers { for command in commands { _ = try await server.command(command) } }
                let program = Program(nodes: fleet.urls)
                func run(_ arguments: String...) async throws -> Program.Result {
                    try await program.start(
                        ["run", "--no-quarantine", "--try"] + arguments + ["--", "sh", "-c", "echo $REDLOCK_FENCING_TOKEN"]
                    ).end
                }
                #expect(try await run("held").status == 75)
                #expect(try await program("inspect", "held", "--no-quarantine").output.contains("nightly@web-3:4711"))
                #expect(try await program("inspect", "shared", "--no-quarantine").output.contains("export@web-1:42"))
                #expect(try await run("shared", "--shared").status == 0)
                #expect(try await run("shared").status == 75)
                let token = try await run("free").output.dropLast()
                #expect(try #require(UInt64(token)) > 8_000_000_000_000_000)

                let shop = try await RedisFencingGuard(fleet.urls[0])
                await #expect(throws: StaleFencingToken.self) { try await shop.get("stock", fencingToken: 7_999_999_999_999_999) }
                #expect(try await shop.get("stock", fencingToken: 8_000_000_000_000_000) == "41")
            }
        }

        @Test("a configuration file")
        func configuration() async throws {
            try await withTemporaryFolder { folder in
                try Data("anything\n".utf8).write(to: folder.appending(path: "secret"))
                try await withRedisFleet(3) { fleet in
                    var text = try Promises.lines("redlock.yaml").joined(separator: "\n")
                    for (index, url) in fleet.urls.enumerated() { text = text.replacing("redis://lock\(index + 1)", with: url) }
                    let file = folder.appending(path: "redlock.yaml")
                    try Data(text.utf8).write(to: file)
                    let program = Program(variables: ["LOCK3_PASSWORD": "anything"])
                    let result = try await program("run", "x", "--config", file.path, "--max-ttl", "20s", "--", "true")
                    #expect(result.status == 0, "\(result)")
                    // The file's key prefix was used.
                    #expect(try await fleet[0].cli("EXISTS", "redlock.fence:old:x") == "1")
                }
            }
        }
    }
}
