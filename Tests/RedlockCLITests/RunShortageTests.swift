import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// Simulates a container near its limits, in which creating a thread, a process or a descriptor fails temporarily.
    @Suite(
        "redlock run when the system refuses something", .takesTurns, .timeLimit(.minutes(3)),
        .enabled(if: Preload.isPossible, "needs Linux and a C compiler"))
    struct RunShortageTests {
        /// The calls to fail, including those that only SwiftNIO and the Swift runtime make.
        private static let calls = [
            "pthread_create", "fork", "socket", "pipe", "pipe2", "epoll_create", "epoll_create1", "eventfd", "timerfd_create",
        ]

        /// The result of one `redlock run` with a failing call.
        private struct Run {
            let status: Int32
            let hasRun: Bool
            /// How often the process made the call.
            let count: Int
        }

        /// Runs `redlock run` with an injected failure, and checks that its command never runs without the lock.
        ///
        /// - Parameter number: which invocation of `call` fails: 0 for none, `3` for the third, `3+` for all from the
        ///   third on.
        private func run(_ call: String, failing number: String, _ fleet: RedisFleet, _ library: String) async throws -> Run {
            let log = EventLog()
            let calls = EventLog()
            let name = "\(call)-\(number)"
            defer { for log in [log, calls] { log.remove() } }
            var program = Program(trusting: fleet.urls)
            program.variables.merge(
                [
                    "LD_PRELOAD": library, "FAILING_CALL": "\(call) \(number)", "FAILING_CALL_LOG": calls.path,
                    "SWIFT_BACKTRACE": "enable=no",
                ]) { $1 }
            func holders() async throws -> Int {
                var count = 0
                for server in fleet.servers where try await server.cli("EXISTS", name) == "1" { count += 1 }
                return count
            }
            let script = Holder.started("until grep -q go \"$0\"; do sleep 0.05; done")
            let command = try program.start(["run", name, "--ttl", "2s", "--wait", "1m", "--", "sh", "-c", script, log.path])
            // A hanging redlock may need SIGTERM. If it needs SIGKILL, the test fails.
            let watchdog = Task {
                try await Task.sleep(for: .seconds(30))
                command.signal(SIGTERM)
                try await Task.sleep(for: .seconds(30))
                Issue.record("\(name): SIGTERM does not end it")
                command.signal(SIGKILL)
            }
            let work = Task {
                try await log.wait(for: "started")
                #expect(try await holders() >= 2, "\(name): the command runs without the lock")
                log.append("go")
            }
            let end = await command.end
            watchdog.cancel()
            work.cancel()
            _ = await work.result
            let hasRun = log.lines.contains("started")
            if hasRun { #expect(try !ProcessTable.hasGroup(try log.group), "\(name): the command goes on alone") }
            // After a crash, the lock expires by its ttl.
            while try await holders() >= 2 { try await Task.sleep(for: .milliseconds(100)) }
            return Run(status: end.status, hasRun: hasRun, count: calls.lines.count)
        }

        @Test("whichever call fails, redlock can still be terminated and its lock ends", .long)
        func refusedOnce() async throws {
            try await Preload.with("failing-call") { library in
                try await withRedisFleet(3) { fleet in
                    var failures: [(String, String)] = []
                    for call in Self.calls {
                        let run = try await run(call, failing: "0", fleet, library)
                        #expect(run.status == 0 && run.hasRun)
                        failures += (0..<run.count).map { (call, "\($0 + 1)") }
                    }
                    #expect(Set(failures.map(\.0)).isSuperset(of: ["pthread_create", "fork", "socket", "pipe"]))
                    // Permanent failures to create threads.
                    failures += (1...4).map { ("pthread_create", "\($0)+") }
                    try await withThrowingTaskGroup(of: Void.self) { group in
                        for (index, (call, number)) in failures.enumerated() {
                            if index >= 4 { try await group.next() }
                            group.addTask {
                                let run = try await run(call, failing: number, fleet, library)
                                #expect(run.hasRun == (run.status == 0), "\(call) \(number): \(run)")
                            }
                        }
                        try await group.waitForAll()
                    }
                }
            }
        }
    }
}
