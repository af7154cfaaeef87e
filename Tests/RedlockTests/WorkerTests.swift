#if Services || ServiceLifecycle
import Logging
import Redlock
import RedlockCore
import RedlockTesting
import ServiceLifecycle
import TestSupport
import Testing

/// The example worker of LockTypes.md finishes every job despite a lost lock, an outage, an error and a deployment.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct WorkerTests {
    /// The jobs, each named after what goes wrong during its first attempt.
    private enum Job: CaseIterable { case plain, lost, outage, failure, deployment }

    /// The unfinished jobs. `shuffled()` uses the seed of the test, so that a run can be repeated.
    private struct OpenJobs {
        let jobs: [Job]

        func shuffled() -> [Job] {
            var random = Jitter(seed: UInt64(Seed.current ?? 0))
            let ranks = Dictionary(uniqueKeysWithValues: Job.allCases.map { ($0, random.next()) })
            return jobs.sorted { ranks[$0, default: 0] < ranks[$1, default: 0] }
        }
    }

    private actor Jobs {
        private struct Broken: Error {}

        private let fleet: TestFleet
        /// The fencing token of each attempt at each job.
        private(set) var attempts: [Job: [UInt64]] = [:]
        private(set) var finished: [Job] = []
        /// How often the worker has polled for jobs since the nodes were paused, or nil outside an outage.
        private var pollsDuringOutage: Int?
        /// Begins the graceful shutdown of the worker's process.
        private var deploy: @Sendable () async -> Void = {}

        init(_ fleet: TestFleet) { self.fleet = fleet }

        func onDeployment(_ deploy: @escaping @Sendable () async -> Void) { self.deploy = deploy }

        func open() async throws -> OpenJobs {
            pollsDuringOutage = pollsDuringOutage.map { $0 + 1 }
            // By the second poll, the worker has tried to acquire a lock during the outage, so the outage can end.
            if pollsDuringOutage == 2 {
                pollsDuringOutage = nil
                for node in 1...2 { await fleet.resume(node: node) }
            }
            return OpenJobs(jobs: Job.allCases.filter { !finished.contains($0) })
        }

        func finish(_ job: Job, fencingToken: UInt64) async throws {
            let isFirstAttempt = attempts[job] == nil
            attempts[job, default: []].append(fencingToken)
            if isFirstAttempt { try await injectFault(job) }
            finished.append(job)
        }

        private func injectFault(_ job: Job) async throws {
            switch job {
            case .plain: break
            case .lost:
                await fleet.take("jobs/\(job)")
                // Sleeps until the loss of the lease cancels this task.
                do { try await fleet.clock.sleep(for: .seconds(100)) } catch { await fleet.free("jobs/\(job)") }
                throw CancellationError()
            case .outage:
                pollsDuringOutage = 0
                for node in 1...2 { await fleet.pause(node: node) }
                try await fleet.clock.sleep(for: .seconds(100))
            case .failure: throw Broken()
            case .deployment:
                await deploy()
                try await fleet.clock.sleep(for: .seconds(1))
            }
        }
    }

    private struct Worker: Service {
        let redlock: Redlock
        let jobs: Jobs
        let logger: Logger
        let clock: any Clock<Duration>

        // example: LockTypes
        func run() async throws {
            while !Task.isShuttingDownGracefully {
                do {
                    for job in try await jobs.open().shuffled() where !Task.isShuttingDownGracefully {
                        try await redlock.withLockIfAvailable("jobs/\(job)") { try await jobs.finish(job, fencingToken: $0.fencingToken) }
                    }
                } catch {
                    try Task.checkCancellation()
                    logger.warning("the jobs must wait: \(error)")
                }
                try await clock.sleep(for: .seconds(1))
            }
        }
        // end
    }

    @Test func `two successive processes finish each job once, and retry after every fault`() async throws {
        try await inEachOrder { fleet in
            let quiet = Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() })
            let log = RecordedLog()
            let jobs = Jobs(fleet)
            func makeProcess() throws -> ServiceGroup {
                let redlock = try Redlock(configuration: fleet.configuration, logger: quiet)
                let worker = Worker(redlock: redlock, jobs: jobs, logger: log.logger, clock: fleet.clock)
                return ServiceGroup(services: [redlock, worker], gracefulShutdownSignals: [], logger: quiet)
            }

            let old = try makeProcess()
            await jobs.onDeployment { await old.triggerGracefulShutdown() }
            try await old.run()
            #expect(await jobs.finished.last == .deployment, "the job under way is finished, and no other is begun")

            let new = try makeProcess()
            async let running: Void = new.run()
            await fleet.settle()
            try await fleet.advance(until: "all jobs are done", within: .seconds(120)) { await jobs.finished.count >= Job.allCases.count }
            await new.triggerGracefulShutdown()
            try await running

            let finished = await jobs.finished
            #expect(finished.count == Job.allCases.count && Set(finished) == Set(Job.allCases))
            let attempts = await jobs.attempts
            #expect(attempts.mapValues(\.count) == [.plain: 1, .lost: 2, .outage: 2, .failure: 2, .deployment: 1])
            for (job, tokens) in attempts {
                #expect(zip(tokens, tokens.dropFirst()).allSatisfy { $0 < $1 }, "\(job)")
                #expect(await fleet.nodes(holding: "jobs/\(job)") == 0, "\(job)")
            }
            #expect(log.count("must wait: lost") == 2 && log.count("must wait: Broken") == 1 && log.count("must wait: unreachable") >= 1)
        }
    }
}
#endif
