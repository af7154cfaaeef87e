import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    @Suite("redlock bench and completions", .takesTurns, .timeLimit(.minutes(2)))
    struct BenchCommandTests {
        private func keys(_ fleet: RedisFleet) async throws -> String {
            var left = ""
            for server in fleet.servers { left += try await server.cli("KEYS", "*redlock-bench*") }
            return left
        }

        @Test("counts every cycle once and deletes its keys, even when it is interrupted")
        func measures() async throws {
            try await withRedisFleet(3) { fleet in
                let program = Program(trusting: fleet.urls)
                let result = try await program("bench", "--duration", "400ms", "--workers", "4", "--json")
                #expect(result.status == 0 && result["trials.workers"] == [1, 4], "\(result)")
                for trial in ["trials.0", "trials.1"] {
                    let cycles: Int = try #require(result["\(trial).cycles"])
                    let counts: [Int] = try #require(result["\(trial).acquire_histogram.count"])
                    #expect(cycles > 0 && counts.reduce(0, +) == cycles, "\(result)")
                    let times: [Int] = ["p50", "p99", "max"].compactMap { result["\(trial).acquire_us.\($0)"] }
                    #expect(times.count == 3 && times == times.sorted(), "\(result)")
                }
                #expect(try await keys(fleet).isEmpty)

                let early = try program.start(["bench", "--duration", "60s"])
                try await Task.sleep(for: .seconds(1))
                early.signal(SIGTERM)
                let end = await early.end
                #expect(end.status == 128 + SIGTERM && end.output.isEmpty)
                #expect(try await keys(fleet).isEmpty)
            }
        }

        @Test func `leaves only keys that expire if it is killed, also on a node that responded late`() async throws {
            try await withRedisFleet(3) { fleet in
                let program = Program(nodes: fleet.urls)
                #expect(try await program("admit", "--yes").status == 0)
                func hasLocked(_ server: RedisServer) async throws -> Bool { try await !server.cli("KEYS", "*worker-1").isEmpty }
                fleet[2].pause()
                let bench = try program.start(["bench", "--duration", "60s", "--workers", "1"])
                try await eventually("the first lock") { try await hasLocked(fleet[0]) }
                fleet[2].resume()
                try await eventually("a lock on the late node") { try await hasLocked(fleet[2]) }
                bench.signal(SIGKILL)
                _ = await bench.end
                let lasting = """
                    local count = 0
                    for _, key in ipairs(redis.call('KEYS', '*redlock-bench*')) do
                      if redis.call('PTTL', key) == -1 then count = count + 1 end
                    end
                    return count
                    """
                for server in fleet.servers { #expect(try await server.cli("EVAL", lasting, "0") == "0") }
                #expect(try await !keys(fleet).contains("redlock.intact"))
            }
        }

        @Test func `runs on a server whose pause after a flush is over, and leaves no keys of its own`() async throws {
            try await withRedisFleet(1) { fleet in
                let program = Program(nodes: fleet.urls, variables: ["REDLOCK_MAX_TTL": "4s"])
                try await fleet[0].perform("FLUSHALL")
                #expect(try await program("run", "first", "--wait", "60s", "--", "true").status == 0)
                let result = try await program("bench", "--duration", "200ms", "--workers", "1")
                #expect(result.status == 0, "\(result)")
                #expect(try await keys(fleet).isEmpty)
            }
        }

        @Test("fails without a quorum, and reports the reason")
        func unreachable() async throws {
            let program = Program(nodes: [LoopbackServer.refusing])
            let result = try await program("bench", "--duration", "200ms", "--timeout", "500ms")
            #expect(result.status == 69 && result.output.isEmpty)
            #expect(
                result.errors.contains("no lock was acquired") && result.errors.contains(LoopbackServer.refusing), "\(result.errors)")
            let json = try await program("bench", "--duration", "200ms", "--timeout", "500ms", "--json")
            #expect(json.status == 69 && json["trials.failures.unreachable"] == [1], "\(json)")
        }

        @Test("prints a script for each shell, which bash can read")
        func completions() async throws {
            for shell in ["zsh", "fish"] {
                let result = try await Program()("completions", shell)
                #expect(result.status == 0 && result.output.contains("release") && result.output.contains("watch"))
            }
            // Calls the completion function as bash does for the tab key.
            let script = """
                source <("$0" completions bash)
                complete_last() {
                    COMP_WORDS=("$@") COMP_CWORD=$(($# - 1)) COMP_LINE="$*" COMPREPLY=()
                    COMP_POINT=${#COMP_LINE}
                    _redlock redlock "${@: -1}" "${@: -2:1}"
                    echo "${COMPREPLY[*]}"
                }
                complete_last redlock st
                complete_last redlock ''
                complete_last redlock status --no
                complete_last redlock run --on-lost ''
                """
            let result = try await Program().start(["-c", script, Program.path], "/bin/bash").end
            let lines = result.output.split(separator: "\n", omittingEmptySubsequences: false).map { Set($0.split(separator: " ")) }
            #expect(result.status == 0 && result.errors.isEmpty && lines.count == 5, "\(result)")
            #expect([lines[0], lines[2], lines[3]] == [["status"], ["--node", "--no-quarantine"], ["term", "kill", "ignore"]])
            #expect(lines[1].isSuperset(of: ["inspect", "doctor", "run"]))
            #expect(try await Program()("completions", "csh").status == 64)
        }
    }
}
