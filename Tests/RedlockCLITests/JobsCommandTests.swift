import Foundation
import RedisServers
import Redlock
import Synchronization
import TestSupport
import Testing

extension EndToEnd {
    @Suite("redlock jobs", .timeLimit(.minutes(3)))
    struct JobsCommandTests {
        private final class Counter: Sendable {
            let runs = Atomic(0)
            var count: Int { runs.load(ordering: .relaxed) }
        }

        /// Runs `body` while a service in this process has the job `report`, which it reads every second or so.
        private func withService(
            _ nodes: [String], period: Duration, _ body: (Program, Counter) async throws -> Void
        ) async throws {
            var configuration = RedlockConfiguration(nodes: nodes)
            configuration.quarantinesRestartedNodes = false
            configuration.maxTTL = .seconds(4)
            configuration.holderName = "web-1"
            let redlock = try Redlock(configuration: configuration)
            let counter = Counter()
            let service = Task { try await redlock.every(period, "report") { _ in counter.runs.add(1, ordering: .relaxed) } }
            var program = Program(trusting: nodes)
            program.variables["REDLOCK_MAX_TTL"] = "4s"
            var failure: (any Error)?
            do { try await body(program, counter) } catch { failure = error }
            service.cancel()
            _ = await service.result
            await redlock.shutdown()
            if let failure { throw failure }
        }

        @Test("shows a run, starts another, and retires the job")
        func lifeOfAJob() async throws {
            try await withRedisFleet(3) { fleet in
                let none = try await Program(trusting: fleet.urls)("jobs")
                #expect(none.status == 0 && none.output.hasPrefix("no jobs"), "\(none)")
                try await withService(fleet.urls, period: .seconds(366 * 86_400)) { program, counter in
                    try await eventually("the first run") { try await program("jobs", "--json")["jobs.outcome"] == ["completed"] }
                    let shown = try await program("jobs")
                    #expect(shown.status == 0 && shown.output.contains(/report +waiting +20.* UTC +completed +in .* web-1/), "\(shown)")
                    #expect(try await program("inspect", "report", "--json")["locks.0.job.outcome"] == "completed")

                    #expect(try await program("jobs", "report", "--run-now").status == 0)
                    try await eventually("the requested run") { counter.count == 2 }
                    #expect(try await program("jobs", "report", "--repair", "--json")["verdict"] == "unchanged")
                    #expect(try await program("jobs", "report", "--retire", "--json")["verdict"] == "changed")
                    #expect(try await program("jobs", "--json")["jobs.state"] == ["retired"])

                    let typo = try await program("jobs", "report", "reprot", "--json")
                    #expect(typo.status == 2 && typo["jobs.state"] == ["retired", "missing"], "\(typo)")
                    #expect(try await program("jobs", "reprot", "--run-now").status == 75)

                    await fleet[0].kill()
                    #expect(try await program("jobs").status == 0)
                    await fleet[1].kill()
                    let blind = try await program("jobs", "--json")
                    #expect(blind.status == 69 && blind["verdict"] == "unknown", "\(blind)")
                }
            }
        }

        @Test("and doctor name a record and a cooldown from a wrong clock, and their remedies work")
        func wrongClock() async throws {
            try await withRedisServer { server in
                let futureMs = Int64(Date().timeIntervalSince1970 + 3000) * 1000
                _ = try await server.cli("SET", "redlock.job:report", "redlock.job \(futureMs) 1 completed 0")
                _ = try await server.cli("SET", "cron", "redlock.cooldown \(futureMs) \(futureMs + 1000)", "PXAT", "\(futureMs + 1000)")
                try await withService([server.url], period: .seconds(2)) { program, counter in
                    let jobs = try await program("jobs", "--json")
                    #expect(jobs.status == 2 && jobs["jobs.state"] == ["cooldown", "wrong_clock"], "\(jobs)")
                    let remedies: [String] = try #require(await program("doctor", "--json", "--timeout", "10s")["checks.remedy"])
                    let commands = remedies.compactMap { $0.firstMatch(of: /correct the clocks, and run `redlock (.*)`/)?.1 }
                    #expect(commands == ["release cron --force", "jobs report --repair"] && counter.count == 0)

                    #expect(try await program("release", "cron", "--force", "--yes").status == 0)
                    #expect(try await program("jobs", "report", "--repair").status == 0)
                    try await eventually("a run") { counter.count > 0 }
                    try await eventually("no problem") { try await program("jobs").status == 0 }
                }
            }
        }
    }
}
