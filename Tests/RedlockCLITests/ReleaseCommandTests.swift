import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    @Suite("redlock release", .takesTurns, .timeLimit(.minutes(2)))
    struct ReleaseCommandTests {
        private static let token = "3fa94c01d2e84b7c9a5501f2e3d4c5b6"

        private func put(_ value: String, _ key: String = "x", on servers: [RedisServer]) async throws {
            for server in servers { try await server.perform("SET", key, value, "PX", "60000") }
        }

        private func expectFree(_ fleet: RedisFleet, sourceLocation: SourceLocation = #_sourceLocation) async throws {
            for server in fleet.servers { #expect(try await server.cli("EXISTS", "x") == "0", sourceLocation: sourceLocation) }
        }

        @Test("releases with a token from the option, standard input or the environment, but not another holder's lock")
        func token() async throws {
            try await withRedisFleet(3) { fleet in
                var program = Program(trusting: fleet.urls)
                try await put(Self.token, on: fleet.servers)
                let wrong = try await program("release", "x", "--token", "another-token-0000", "--json")
                #expect(wrong.status == 75 && wrong["nodes.outcome"] == ["held", "held", "held"], "\(wrong)")
                #expect(try await fleet[0].cli("GET", "x") == Self.token)

                let piped = try await program.shell("echo \(Self.token) | \(Program.path) release x --token - --json")
                #expect(piped.status == 0 && piped["verdict"] == "released", "\(piped)")
                try await put(Self.token, on: Array(fleet.servers.prefix(2)))
                program.variables.merge(["REDLOCK_TOKEN": Self.token]) { $1 }
                let fromEnvironment = try await program("release", "x", "--json")
                #expect(fromEnvironment["nodes.outcome"] == ["released", "released", "free"])
                let again = try await program("release", "x")
                #expect(again.status == 0 && again.output.contains("free already"))
                for result in [wrong, piped, fromEnvironment, again] {
                    #expect(!result.output.contains(Self.token) && !result.errors.contains(Self.token))
                }
                try await expectFree(fleet)
            }
        }

        @Test("releases a named holder's lock by its token, and reports the holder's name")
        func named() async throws {
            try await withRedisFleet(3) { fleet in
                let program = Program(trusting: fleet.urls)
                try await put("\(Self.token) nightly@web-3:4711", on: fleet.servers)
                let wrong = try await program("release", "x", "--token", "07d2c6aa10934f5b8e22b1a09f8e7d6c")
                #expect(wrong.status == 75 && wrong.output.contains("not released: held by 3fa94c01… (nightly@web-3:4711)"))
                let right = try await program("release", "x", "--token", Self.token, "--json")
                #expect(right.status == 0 && right["nodes.outcome"] == ["released", "released", "released"], "\(right)")

                try await put("\(Self.token) nightly@web-3:4711", on: fleet.servers)
                let forced = try await program("release", "x", "--force", "--yes", "--json")
                #expect(forced["nodes.holder_name"] == Array(repeating: "nightly@web-3:4711", count: 3))
                try await expectFree(fleet)
                for result in [wrong, right, forced] { #expect(!result.output.contains(Self.token) && !result.errors.contains(Self.token)) }
            }
        }

        @Test("ends the share of one client by its token, and nobody else's")
        func shared() async throws {
            try await withRedisFleet(3) { fleet in
                let program = Program(trusting: fleet.urls)
                let other = "07d2c6aa10934f5b8e22b1a09f8e7d6c"
                let end = "\(Int(Date().timeIntervalSince1970 + 600) * 1000)"
                for server in fleet.servers {
                    try await server.perform("ZADD", "redlock.readers:x", end, "\(Self.token) nightly@web-3:4711", end, other)
                }
                try await put("redlock.shared", on: fleet.servers)
                let stranger = try await program("release", "x", "--token", "another-token-0000")
                #expect(stranger.status == 75 && stranger.output.contains("held by clients that share it"), "\(stranger)")
                for (token, left) in [(Self.token, other), (other, "")] {
                    let result = try await program("release", "x", "--token", token, "--json")
                    #expect(result.status == 0 && result["nodes.outcome"] == ["released", "released", "released"], "\(result)")
                    for server in fleet.servers { #expect(try await server.cli("ZRANGE", "redlock.readers:x", "0", "-1") == left) }
                }
                try await expectFree(fleet)
            }
        }

        @Test("a holder cannot restore a force-released lock by extending it, with or without fencing", arguments: [true, false])
        func forceIsFinal(fencing: Bool) async throws {
            let log = EventLog()
            defer { log.remove() }
            try await withRedisFleet { fleet in
                let program = Program(trusting: fleet.urls)
                let holder = try program.start(
                    ["run", "x", "--ttl", "2s"] + (fencing ? [] : ["--no-fencing"])
                        + ["--", "sh", "-c", "echo started >>\"$0\"; sleep 60", log.path])
                try await log.wait(for: "started")
                // This node restarts without the key. Its marker must name the holder that the other nodes store.
                try await fleet.servers[0].wipe()
                let broken = try await program("release", "x", "--force", "--yes", "--json")
                #expect(broken.status == 0, "\(broken.errors)")
                // A second forced release must not erase the marker of the first.
                let again = try await program("release", "x", "--force", "--yes")
                #expect(again.status == 0, "\(again.errors)")
                #expect(await holder.end.status == 70)
                try await expectFree(fleet)
                #expect(try await program("run", "x", "--try", "--", "true").status == 0)
            }
        }

        @Test("a forced release ends the holder, and the next holder gets a larger fencing token")
        func force() async throws {
            let log = EventLog()
            defer { log.remove() }
            try await withRedisFleet { fleet in
                let program = Program(trusting: fleet.urls)
                let holder = try program.start([
                    "run", "x", "--ttl", "3s", "--", "sh", "-c",
                    "echo \"$REDLOCK_FENCING_TOKEN\" >>\"$0\"; echo started >>\"$0\"; sleep 60", log.path,
                ])
                try await log.wait(for: "started")
                // The next holder keeps the lock until the first one has noticed its loss.
                let next = try program.start(
                    [
                        "-c",
                        "\(Program.path) release x --force --yes --json && exec \(Program.path) run x --try "
                            + "-- sh -c 'echo $REDLOCK_FENCING_TOKEN >&2; until grep -q over \"$0\"; do sleep 0.05; done' \(log.path)",
                    ], "/bin/sh")
                let end = await holder.end
                // The holder must end because the lock was taken away, not because its ttl ran out.
                #expect(end.status == 70 && end.errors.contains("released by force"), "\(end)")
                #expect(end.errors.contains("the command is killed"), "\(end)")
                log.append("over")
                let broken = await next.end
                #expect(broken.status == 0, "\(broken.errors)")
                let old = try #require(log.lines.first.flatMap { UInt64($0) })
                let fence = try #require(broken["fencing_token"] as UInt64?)
                #expect(try fence > old && #require(UInt64(broken.errors.dropLast())) > fence)
                #expect((broken["nodes.outcome"] as [String]?)?.allSatisfy { ["released", "free"].contains($0) } == true, "\(broken)")
                #expect((broken["nodes.ttl_ms"] as [Int]?)?.count ?? 0 >= 3, "\(broken)")
            }
        }

        @Test(
            "says in JSON, too, that the user did not confirm", .enabled(if: Machine.hasTerminals, "needs script(1) of util-linux"))
        func unconfirmed() async throws {
            try await withRedisFleet(3) { fleet in
                try await put(Self.token, on: fleet.servers)
                // script(1) gives it a terminal.
                let result = try await Program(trusting: fleet.urls).shell(
                    "echo no | script -qec '\(Program.path) release x --force --json' /dev/null")
                #expect(result.status == 75 && result.output.contains("\"verdict\" : \"not_released\""), "\(result)")
            }
        }

        @Test func `a forced release spares data that never expires, which only its value releases`() async throws {
            try await withRedisFleet(3) { fleet in
                let program = Program(trusting: fleet.urls)
                // The last value is a checksum, or a lock of redis-py.
                for value in ["", #"{"total": 120}"#, "\(Self.token)  report.pdf", Self.token] {
                    try await fleet[0].perform("SET", "x", value)
                    let refused = try await program("release", "x", "--force", "--yes")
                    #expect(refused.status == 75 && refused.text.contains("set a key prefix"), "\(refused)")
                    try await put("\(Self.token) nightly@web-3:4711", on: Array(fleet.servers.dropFirst()))
                    let forced = try await program("release", "x", "--force", "--yes", "--json")
                    #expect(forced.status == 0 && forced["nodes.outcome"] == ["held", "released", "released"], "\(forced)")
                }
                #expect(try await program("release", "x", "--token", Self.token).status == 0)
                try await expectFree(fleet)
                // Somebody has removed the TTL of one of our locks.
                try await fleet[0].perform("SET", "x", "\(Self.token) nightly@web-3:4711")
                #expect(try await program("release", "x", "--force", "--yes").status == 0)
                try await expectFree(fleet)
            }
        }

        @Test("a forced release reports keys of another type, and dead and paused nodes")
        func trouble() async throws {
            try await withRedisFleet { fleet in
                let program = Program(trusting: fleet.urls)
                try await fleet[0].perform("HSET", "y", "uuid:1", "1")
                let foreign = try await program("release", "y", "--force", "--yes")
                #expect(foreign.status == 75 && foreign.output.contains("hash"))
                #expect(try await fleet[0].cli("EXISTS", "y") == "1")

                try await put(Self.token, on: fleet.servers)
                await fleet[3].kill()
                fleet[4].pause()
                let two = try await program("release", "x", "--force", "--yes", "--json", "--timeout", "1s")
                let outcomes = ["released", "released", "released", "unreachable", "unreachable"]
                #expect(two.status == 0 && two["nodes.outcome"] == outcomes, "\(two)")

                try await put(Self.token, on: Array(fleet.servers.prefix(2)))
                for dead in [2, 4] { await fleet[dead].kill() }
                let three = try await program("release", "x", "--force", "--yes", "--json")
                #expect(three.status == 69 && three["verdict"] == "unknown", "\(three)")
                #expect(try await fleet[0].cli("EXISTS", "x") == "0", "the reachable nodes were still cleared")
            }
        }
    }
}
