import Foundation
import RedisServers
import Synchronization
import TestSupport
import Testing

extension EndToEnd {
    @Suite("A cron run that stalls before its command starts", .takesTurns, .timeLimit(.minutes(3)))
    struct CronStallTests {
        /// With `--once-per`, the lease lasts as long as `--max-ttl` allows.
        private static let options = ["run", "job", "--max-ttl", "4s", "--try", "--on-held", "0", "--once-per", "1h", "--"]

        /// After the stall, the key is still there, but too little of the lease is left for the command.
        @Test(arguments: ["redlock.job:", " started "])
        func `the run acquires the lock again, and runs the job`(stallsAt request: String) async throws {
            let log = EventLog()
            defer { log.remove() }
            try await withRedisServer { server in
                let pending = Mutex<pid_t?>(nil)
                let proxy = try LoopbackServer.watching(server.port) { text in
                    guard text.contains(request), let run = pending.withLock({ $0.take() }) else { return }
                    kill(run, SIGSTOP)
                    usleep(3_000_000)
                    kill(run, SIGCONT)
                }
                defer { proxy.stop() }
                let job = Self.options + ["sh", "-c", #"echo ran >>"$0""#, log.path]
                let run = try pending.withLock { pending in
                    let run = try Program(trusting: ["redis://127.0.0.1:\(proxy.port)"]).start(job)
                    pending = run.pid
                    return run
                }
                let end = await run.end
                #expect(pending.withLock { $0 == nil }, "the run has not stalled")
                #expect(end.status == 0 && log.lines == ["ran"], "\(end)")
                #expect(try await server.cli("GET", "redlock.job:job").contains(" completed "))
            }
        }

        @Test(.enabled(if: Preload.isPossible, "needs Linux and a C compiler"))
        func `a stall in the moment of the start leaves no cooldown and no completion`() async throws {
            try await Preload.with("stalled-start") { library in
                try await withRedisServer { server in
                    let program = Program(trusting: [server.url])
                    var stalling = program
                    stalling.variables["LD_PRELOAD"] = library
                    let first = try await stalling.start(Self.options + ["echo", "first"]).end
                    #expect(first.status == 70 && first.output.isEmpty && first.errors.contains("has not started"), "\(first)")
                    #expect(try await program.start(Self.options + ["echo", "second"]).end.output == "second\n")
                }
            }
        }
    }
}
