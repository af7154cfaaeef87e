import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    @Suite("redlock inspect", .takesTurns, .timeLimit(.minutes(2)))
    struct InspectCommandTests {
        private func inspect(_ program: Program, _ resources: String...) async throws -> Program.Result {
            try await program.start(["inspect", "--json", "--timeout", "1s"] + resources).end
        }

        /// Runs `redlock inspect` under `redlock run`, so that the inspected lock is held.
        private func inspect(_ name: String, within program: Program, _ options: String...) async throws -> Program.Result {
            try await program.start(
                ["run", name, "--pass-nodes", "--ttl", "20s"] + options + ["--", Program.path, "inspect", "--json", name]
            ).end
        }

        @Test("shows a lock while it is held, and that it is free afterwards")
        func heldAndFree() async throws {
            try await withRedisFleet { fleet in
                let program = Program(trusting: fleet.urls)
                let name = "orders/42 \n\u{1B}[31m锁"
                let held = try await inspect(name, within: program)
                #expect(held["locks.resource"] == [name] && held["locks.verdict"] == ["held"], "\(held)")
                #expect((3...5).contains(held["locks.0.held_by"] ?? 0) && (1...20_000).contains(held["locks.0.ttl_ms"] ?? 0), "\(held)")
                #expect((held["locks.0.fencing_token"] ?? 0) > 0 && (held["locks.0.holder"] as String?)?.count == 9, "\(held)")
                let holder: String = try #require(held["locks.0.holder_name"])
                #expect(holder.hasPrefix("redlock@") && holder.split(separator: ":").last.flatMap { Int($0) } != nil)

                let text = try await program("inspect", name)
                #expect(text.status == 0 && text.output.hasPrefix("\"orders/42 \\n\\u{1B}[31m锁\"\n  free\n"), "\(text.output)")
            }
        }

        @Test("does not call a semaphore in use free, and shows who waits for it")
        func semaphore() async throws {
            try await withRedisFleet(1) { fleet in
                let program = Program(trusting: fleet.urls)
                for key in ["pool#0", "pool#999"] { try await fleet[0].perform("SET", key, lockValue("worker"), "PX", "600000") }
                let text = try await program("inspect", "pool").output
                #expect(text.contains("a semaphore with 2 permits taken") && !text.contains("free"), "\(text)")
                #expect(try await inspect(program, "pool")["locks.0.permits_taken"] == 2)

                let waiter = try program.start(["run", "pool", "--permits", "1", "--name", "web", "--wait", "100s", "--", "true"])
                try await eventually("the waiter shows", within: .seconds(60)) {
                    try await program("inspect", "pool", "--permits", "1").output.contains("waiting for pool: 1 (web")
                }
                try await fleet[0].perform("DEL", "pool#0")
                #expect(await waiter.end.status == 0)
                #expect(try await fleet[0].cli("EXISTS", "pool#turnstile-1") == "0")
            }
        }

        @Test("ends with a summary of each semaphore, which calls a permit free only if it is")
        func permitSummary() async throws {
            try await withRedisServer { server in
                try await server.perform("SET", "pool#0", "taken", "PX", "600000")
                try await server.perform("SET", "pool#2", "redlock.cooldown 900 7000000000000", "PXAT", "7000000000000")
                let arguments = ["inspect", "pool", "idle", "--permits", "3", "--timeout", "20s", "--max-ttl", "10m"]
                let text = try await Program(trusting: [server.url]).start(arguments).end.output
                let summaries = "\npool: 1 of 3 permits held, 1 free, 1 in cooldown\n\nidle: 0 of 3 permits held, 3 free\n"
                #expect(text.hasSuffix(summaries), "\(text)")
                let paused = try await Program(nodes: [server.url]).start(arguments).end.output
                #expect(paused.hasSuffix("\nidle: 0 of 3 permits held, 3 paused\n"), "\(paused)")
            }
        }

        @Test("finds a lock under the escaped or shortened name that list or watch shows, but not for programs")
        func listedNames() async throws {
            try await withRedisFleet(1) { fleet in
                let program = Program(trusting: fleet.urls)
                try await fleet.servers[0].perform("SET", "a b\n\u{1B}c", "3fa94c01d2e84b7c9a5501f2e3d4c5b6", "PX", "600000")
                let shown = #""a b\n\u{1B}c""#
                let listed = #"$'a b\n\033c'"#
                #expect(try await program("list").output.contains(listed))
                for name in [listed, shown, #"a b\n\u{1B}c"#, "a…c"] {
                    #expect(try await program("inspect", name).output.hasPrefix("\(shown)\n  held by"), "\(name)")
                }
                #expect(try await program("inspect", "--json", shown)["locks.verdict"] == ["free"])
            }
        }

        @Test("neither list nor doctor takes a guard's fence for a lock")
        func fence() async throws {
            try await withRedisServer { server in
                try await server.perform("SET", "redlock.guard:stock", "7")
                let program = Program(trusting: [server.url])
                #expect(try await program("list", "--json")["counts.locks"] == 0)
                #expect(try await !program("doctor", "--json").output.contains("redlock.guard"))
            }
        }

        @Test("counts a server under two names once, as status does, and run warns of it")
        func secondName() async throws {
            try await withRedisFleet(2) { fleet in
                let program = Program(trusting: [fleet.urls[0], "redis+unix://\(fleet.servers[0].unixSocketPath)", fleet.urls[1]])
                #expect(try await program("status", "--json")["counts.answering"] == 2)
                // A run does not wait for the last node to connect.
                try await eventually("a warning") { try await program("run", "x", "--", "true").errors.contains("same server") }
            }
        }

        @Test("shows no name with --no-name, and escapes control characters in stored values")
        func names() async throws {
            try await withRedisFleet(3) { fleet in
                let program = Program(trusting: fleet.urls)
                let none = try await inspect("x", within: program, "--no-name")
                #expect(none["locks.verdict"] == ["held"] && none["locks.holder_name"] == [String](), "\(none)")

                let token = "3fa94c01d2e84b7c9a5501f2e3d4c5b6"
                for server in fleet.servers {
                    try await server.perform("SET", "hostile", "\(token) \u{1B}[2J\u{202E}\nredis", "PX", "60000")
                }
                for command in [["inspect", "hostile"], ["list"], ["release", "hostile", "--token", "x"]] {
                    let text = try await program.start(command).end.output
                    #expect(text.contains("\\u{1B}[2J\\u{202E}\\nredis") && !text.contains(token), "\(text)")
                    #expect(text.unicodeScalars.allSatisfy { $0 == "\n" || $0.value >= 32 && $0 != "\u{202E}" })
                }
            }
        }

        @Test("shows the wait queue, without clients that were terminated or killed")
        func waiters() async throws {
            try await withRedisFleet(3) { fleet in
                let program = Program(trusting: fleet.urls)
                for server in fleet.servers { try await server.perform("SET", "x", "first-holder-value", "PX", "60000") }
                func start(_ name: String) throws -> Program.Running {
                    try program.start(["run", "x", "--wait", "1m", "--name", name, "--", "true"])
                }
                func wait(for count: Int) async throws {
                    for server in fleet.servers {
                        try await eventually("\(count) in line") { try await server.cli("ZCARD", "redlock.line:x") == "\(count)" }
                    }
                }
                var waiters = [try start("a"), try start("a")]
                // The queue is first come, first served, so start the last client after the others are queued.
                try await wait(for: 2)
                waiters.append(try start("b"))
                try await wait(for: 3)
                let text = try await program("inspect", "x", "y").output
                #expect(text.contains("\n  waiting: 3 (a ×2, b)\n") && text.matches(of: /waiting/).count == 1, "\(text)")

                waiters[0].signal(SIGTERM)
                #expect(await waiters[0].end.status == 143)
                // A killed client cannot remove its queue entry.
                waiters[1].signal(SIGKILL)
                #expect(await waiters[1].end.status == 137)
                while try await inspect(program, "x")["locks.0.waiting_names"] != ["b"] { try await Task.sleep(for: .milliseconds(600)) }
                for server in fleet.servers { try await server.perform("DEL", "x") }
                #expect(await waiters[2].end.status == 0)
                try await wait(for: 0)
            }
        }

        @Test("sees other libraries' locks, split votes, orphans, keys of another type, and dead nodes")
        func states() async throws {
            try await withRedisFleet { fleet in
                let program = Program(trusting: fleet.urls)
                for index in 0..<2 { try await fleet[index].perform("SET", "split", "first-holder-value", "PX", "60000") }
                for index in 2..<4 { try await fleet[index].perform("SET", "split", "other-holder-value", "PX", "60000") }
                try await fleet[0].perform("SET", "app:orphan", "first-holder-value", "PX", "60000")
                for index in 0..<5 { try await fleet[index].perform("HSET", "hash", "uuid:1", "1") }
                for index in 0..<4 { try await fleet[index].perform("SET", "app:x", "first-holder-value", "PX", "60000") }

                let all = try await inspect(program, "split", "app:orphan", "hash", "app:x", "none")
                #expect(all.status == 0 && all["locks.verdict"] == ["split", "split", "split", "held", "free"], "\(all)")
                #expect(all["locks.2.nodes.type"] == Array(repeating: "hash", count: 5), "\(all)")

                fleet[0].pause()
                await fleet[4].kill()
                let down = try await inspect(program, "--prefix", "app:", "x", "none", "orphan")
                #expect(down.status == 0 && down["locks.verdict"] == ["held", "free", "free"] && down["locks.0.held_by"] == 3, "\(down)")
                #expect(down["locks.0.nodes.state"] == ["unreachable", "held", "held", "held", "unreachable"], "\(down)")
            }
        }

        @Test("does not report a lock as free if quarantined nodes may have forgotten it, and does not count a replica")
        func noVotes() async throws {
            try await withRedisFleet { fleet in
                let young = try await inspect(Program(nodes: fleet.urls), "x")
                #expect(young.status == 0 && young["locks.verdict"] == ["quarantined"], "\(young)")

                for server in fleet.servers.prefix(2) { try await server.perform("SET", "x", "first-holder-value", "PX", "60000") }
                try await fleet[4].perform("REPLICAOF", "127.0.0.1", "\(fleet[0].port)")
                let replica = try await inspect(Program(trusting: fleet.urls), "x")
                #expect(replica.status == 69 && replica["locks.verdict"] == ["unknown"], "the replica's copy is no third vote")
                #expect(replica["locks.0.nodes.4.state"] == "unfit", "\(replica)")
            }
        }

        @Test("dies silently by SIGPIPE if its reader exits, and reports a closed output")
        func closedOutput() async throws {
            try await withRedisFleet(1) { fleet in
                let shell = Program(trusting: fleet.urls)
                let script = "{ sleep 0.3; \"$0\" inspect x; echo $? >&2; } | true; \"$0\" inspect x >&-; echo $?"
                let result = try await shell("run", "y", "--pass-nodes", "--", "sh", "-c", script, Program.path)
                #expect(result.errors.hasPrefix("141\nredlock: cannot write to standard output") && result.output == "74\n", "\(result)")
            }
        }
    }
}
