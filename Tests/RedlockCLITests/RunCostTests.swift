import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// Which files of /proc a run opens. If that takes long, the guard misses renewals, and SIGKILL comes late.
    @Suite("What redlock run reads to follow its work", .takesTurns, .timeLimit(.minutes(3)), .enabled(if: Machine.hasProc, "needs Linux"))
    struct RunCostTests {
        /// The paths under /proc that the main thread of a run has opened.
        private func pathsOpened(by script: String) async throws -> [Substring] {
            try await withRedisServer { server in
                var program = Program(trusting: [server.url])
                program.variables["SCRIPT"] = script
                let trace = try await program.shell(#"strace -e trace=open,openat '\#(Program.path)' run x -- bash -c "$SCRIPT""#)
                return trace.errors.split(separator: "\"").filter { $0.hasPrefix("/proc") }
            }
        }

        @Test(.enabled(if: Machine.canTrace && Machine.listsChildren, "needs strace, and a kernel that lists children"))
        func `only a run whose command has left a process looks for it, and only among its descendants`() async throws {
            let plain = try await pathsOpened(by: "true")
            let signalled = try await pathsOpened(by: "trap '' TERM; sleep 1 & kill -KILL $$")
            #expect(!plain.contains { $0.hasSuffix("/children") })
            #expect(signalled.contains { $0.hasSuffix("/children") })
            #expect(!(plain + signalled).contains { $0 == "/proc" || $0 == "/proc/\(getpid())/stat" })
        }

        /// The jobs end one by one. Only a reading of all jobs opens their environments.
        @Test(.enabled(if: Machine.canTrace && Machine.listsChildren, "needs strace, and a kernel that lists children"))
        func `an exit does not cost a reading of all other jobs`() async throws {
            let count = 100
            let start = ContinuousClock.now
            let paths = try await pathsOpened(by: "for job in $(seq \(count)); do sleep $((job * 30))e-3 & done")
            let readings = paths.count { $0.hasSuffix("/environ") } / count
            // The regular polls begin with a few quick ones, and then come once per second.
            let regular = 15 + Int((ContinuousClock.now - start) / .seconds(1))
            #expect((1...regular).contains(readings))
        }

        @Test(.enabled(if: Preload.isPossible, "needs a C compiler"))
        func `a step is found on a kernel that does not list children`() async throws {
            let files = ["job": "setsid sh work; true", "work": "echo $$ >worker; while [ -f job ]; do sleep 0.1; done"]
            try await Preload.with("no-children") { library in
                try await withRedisServer { server in
                    let line = "LD_PRELOAD=\(library) exec ./redlock run x -- sh job"
                    try await SupervisedRun.with(Program(trusting: [server.url]), line: line, files: files) { run in
                        let worker = try await run.pid(in: "worker")
                        run.signal(SIGTERM)
                        #expect(await run.process.waitUntilGone(seconds: 60))
                        #expect(try ProcessTable.alive(among: [worker]).isEmpty)
                    }
                }
            }
        }

        @Test(.enabled(if: Machine.hasPython, "needs Python"))
        func `a step is found although another thread has started it`() async throws {
            let files = [
                "job": """
                import os, signal, subprocess, threading, time
                signal.signal(signal.SIGTERM, lambda *_: (time.sleep(1), os._exit(0)))
                threading.Thread(target=lambda: subprocess.run(["sh", "work"], start_new_session=True)).start()
                time.sleep(200)
                """,
                "work": "echo $$ >worker; while [ -f job ]; do sleep 0.1; done",
            ]
            try await withRedisServer { server in
                let line = "exec ./redlock run x -- python3 job"
                try await SupervisedRun.with(Program(trusting: [server.url]), line: line, files: files) { run in
                    let worker = try await run.pid(in: "worker")
                    run.signal(SIGTERM)
                    #expect(await run.process.waitUntilGone(seconds: 60))
                    #expect(try ProcessTable.alive(among: [worker]).isEmpty)
                }
            }
        }
    }
}
