import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// Programs that look dead in /proc, or are hard to find there, must not outlive the lock.
    @Suite("redlock run and programs that survive SIGTERM", .takesTurns, .timeLimit(.minutes(3)))
    struct RunSurvivorTests {
        /// Python code that ignores SIGTERM and defines `work`, which logs that the program is running.
        private static let prelude = """
            import ctypes, os, signal, sys, threading, time
            signal.signal(signal.SIGTERM, signal.SIG_IGN)
            os.closerange(3, 1024)  # Foundation waits for all who have inherited its socket.
            libc = ctypes.CDLL(None)
            def work(state):
                while open("/proc/self/stat", "rb").read().rpartition(b")")[2].split()[0] != state: time.sleep(0.01)
                with open(sys.argv[1], "a") as log: log.write(f"survivor {os.getpid()}\\npid {os.getpgrp()}\\nstarted\\n")
                time.sleep(120)

            """
        private static let programs = [
            "its main thread has exited": "threading.Thread(target=work, args=[b'Z']).start(); libc.pthread_exit(None)",
            // 15 is PR_SET_NAME. Its child stays in the group as a zombie.
            "its name is not UTF-8": "os.fork() or os._exit(0); libc.prctl(15, b'\\xff'); work(b'R')",
        ]

        @Test(.enabled(if: Machine.hasProc && Machine.hasPython, "needs /proc and Python"), arguments: programs.keys.sorted())
        func `a program is killed before the lock is released, although`(oddity: String) async throws {
            try await withRedisServer { server in
                var program = Program(trusting: [server.url])
                program.variables["SURVIVOR"] = Self.prelude + (try #require(Self.programs[oddity]))
                let holder = try await Holder(program, "--grace", "300ms", script: "python3 -c \"$SURVIVOR\" \"$0\" >/dev/null 2>&1 & wait")
                let survivor = try #require(holder.log.lines.first?.split(separator: " ").last.flatMap { pid_t($0) })
                defer {
                    if isRunning(survivor) { kill(survivor, SIGKILL) }
                    holder.remove()
                }
                holder.process.signal(SIGTERM)
                #expect(await holder.process.end.status == 128 + SIGTERM)
                #expect(!isRunning(survivor))
            }
        }

        /// Whether any thread of the process still has memory, which a thread gives up when it exits.
        private func isRunning(_ pid: pid_t) -> Bool {
            let threads = (try? FileManager.default.contentsOfDirectory(atPath: "/proc/\(pid)/task")) ?? []
            return threads.contains { (try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/\(pid)/task/\($0)/exe")) != nil }
        }
    }
}
