import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    @Suite("redlock run among processes", .takesTurns, .timeLimit(.minutes(3)))
    struct RunExclusionTests {
        /// A script that increments a number in a file. Increments are lost if two processes run it at once.
        private static let count = "n=$(cat \"$0\"); sleep 0.02; echo $((n + 1)) >\"$0\""

        @Test("eight processes exclude each other")
        func processes() async throws {
            let file = EventLog()
            defer { file.remove() }
            try "0\n".write(toFile: file.path, atomically: true, encoding: .utf8)
            try await withRedisFleet { fleet in
                let program = Program(trusting: fleet.urls)
                for _ in 0..<2 {
                    let running = try (0..<8).map { _ in
                        try program.start(["run", "counter", "--wait", "60s", "--", "sh", "-c", Self.count, file.path])
                    }
                    for process in running { #expect(await process.end.status == 0) }
                }
            }
            #expect(file.lines == ["16"])
        }

        @Test(
            "of two simultaneous runs with --try, exactly one gets the lock",
            arguments: [["x"], ["x", "--permits", "1"], ["b", "a", "c"]])
        func ties(names: [String]) async throws {
            try await withRedisFleet { fleet in
                let program = Program(trusting: fleet.urls)
                for _ in 0..<3 {
                    let log = EventLog()
                    defer { log.remove() }
                    try "".write(toFile: log.path, atomically: true, encoding: .utf8)
                    let hold = ["--", "sh", "-c", "until grep -q out \"$0\"; do sleep 0.01; done", log.path]
                    let running = try (0..<2).map { _ in try program.start(["run", "--try"] + names + hold) }
                    let ends = await withTaskGroup(of: Int32.self) { group in
                        for process in running { group.addTask { await process.end.status } }
                        // The winner holds the lock until the loser has exited.
                        let loser = await group.next()
                        log.append("out")
                        return [loser, await group.next()]
                    }
                    #expect(ends == [75, 0], "\(names)")
                }
            }
        }

        @Test("a tie that stays is reported even with --quiet, and not with the status of --on-held")
        func unresolvedTie() async throws {
            try await withRedisFleet(3) { fleet in
                for (index, server) in fleet.servers.enumerated() {
                    try await server.perform("SET", "x", "rival-\(index)", "PX", "600000")
                }
                let result = try await Program(trusting: fleet.urls)("run", "x", "--try", "--quiet", "--on-held", "0", "--", "true")
                #expect(result.status == 75)
                #expect(result.errors.contains("stayed tied"), "\(result)")
            }
        }

        @Test("a redlock that was paused for longer than its lease terminates its command as soon as it resumes")
        func suspended() async throws {
            try await withRedisFleet(3) { fleet in
                let program = Program(trusting: fleet.urls)
                let holder = try await Holder(program, "--ttl", "1s", script: Holder.started("sleep 60"))
                defer { holder.remove() }
                holder.process.signal(SIGSTOP)
                // The paused process cannot extend the lock, so another client acquires it.
                #expect(try await program("run", "x", "--wait", "30s", "--", "true").status == 0)
                holder.process.signal(SIGCONT)
                #expect(await holder.process.end.status == 70)
                #expect(try holder.isGone)
            }
        }
    }
}
