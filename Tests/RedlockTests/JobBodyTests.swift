import Logging
import Redlock
import RedlockTesting
import TestSupport
import Testing

/// What becomes of a job whose body is cut off or throws, and what the log says. In virtual time.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct JobBodyTests {
    private static let warning = "warning a job has returned after it was cancelled, and counts as completed"

    private actor Invoices {
        private let fleet: TestFleet
        private let ignoresCancellation: Bool
        private var open = Array(0..<60)
        private(set) var sent: [Int] = []

        init(_ fleet: TestFleet, ignoresCancellation: Bool = false) {
            self.fleet = fleet
            self.ignoresCancellation = ignoresCancellation
        }

        func unsent() throws -> [Int] { open }

        func send(_ invoice: Int) async throws {
            if ignoresCancellation {
                // Like a future of SwiftNIO, another task's value is awaited to its end.
                try await Task { try await fleet.clock.sleep(for: .seconds(2)) }.value
            } else {
                try await fleet.clock.sleep(for: .seconds(1))
            }
            sent.append(invoice)
            open.removeAll { $0 == invoice }
        }
    }

    /// Cuts off a job's first run by an outage or a deployment, and gives a second process the time to repeat it.
    private func cutOff(_ deployment: JobDeployment, byOutage: Bool, in fleet: TestFleet) async throws {
        try deployment.start(0)
        await fleet.advance(by: .seconds(15))
        try deployment.start(1)
        if byOutage {
            for node in 1...2 { await fleet.pause(node: node) }
            await fleet.advance(by: .seconds(40))
            for node in 1...2 { await fleet.resume(node: node) }
        } else {
            try await deployment.stop(0)
        }
        await fleet.advance(by: .seconds(200))
    }

    @Test(arguments: [false, true])
    func `a body that swallows its cancellation completes with a warning, and an operator can run it again`(byOutage: Bool) async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            let invoices = Invoices(fleet)
            let deployment = JobDeployment(fleet, period: .seconds(600)) { _ in
                for invoice in try await invoices.unsent() { try? await invoices.send(invoice) }
            }
            try await cutOff(deployment, byOutage: byOutage, in: fleet)
            #expect(deployment.runs.count == 1)
            #expect(try await !invoices.unsent().isEmpty)

            try await deployment.change(.runNow)
            await fleet.advance(by: .seconds(120))
            try await deployment.stopAll()
            #expect(try await invoices.unsent().isEmpty)
            #expect(deployment.log.count("info a job has completed") == 2)
            for text in [Self.warning, "--run-now", "Task.checkCancellation()"] { #expect(deployment.log.count(text) == 1) }
        }
    }

    @Test(arguments: [false, true], [false, true])
    func `the loop of the manual sends each invoice once, although it is cut off`(byOutage: Bool, ignoresCancellation: Bool) async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            let invoices = Invoices(fleet, ignoresCancellation: ignoresCancellation)
            let logger = RecordedLog().logger
            let deployment = JobDeployment(fleet, period: .seconds(600)) { _ in
                // example: ScheduledJobs
                for invoice in try await invoices.unsent() {
                    try Task.checkCancellation()
                    do { try await invoices.send(invoice) } catch {
                        try Task.checkCancellation()
                        logger.warning("skipped \(invoice): \(error)")
                    }
                }
                // end
            }
            try await cutOff(deployment, byOutage: byOutage, in: fleet)
            try await deployment.stopAll()
            #expect(deployment.runs.map(\.isCompleted) == [false, true])
            #expect(await invoices.sent == Array(0..<60))
            #expect(deployment.log.count("info a job has completed") == 1)
            #expect(deployment.log.count(Self.warning) == 0)
        }
    }

    @Test func `the manual's job with a button works on its schedule, and never beside itself`() async throws {
        try await withVirtualClient(seeds: 0..<2) { fleet, redlock in
            let reports = Shared(0)
            let writeReport = { @Sendable in
                reports.withLock { $0 += 1 }
                try await fleet.clock.sleep(for: .seconds(10))
            }
            // example: ScheduledJobs
            let report = { @Sendable in  // the button calls this too
                _ = try await redlock.withLockIfAvailable("report", options: .reentrant) { try await writeReport() }
            }
            // end
            let job = Task {
                // example: ScheduledJobs
                try await redlock.every(.seconds(3600), "report") { try await report() }
                // end
            }
            for expected in [1, 2] {
                await fleet.advance(by: .seconds(8))
                #expect(reports.withLock { $0 } == 1)
                try await report()
                #expect(reports.withLock { $0 } == expected)
            }
            job.cancel()
            try await job.value
        }
    }

    @Test func `the details of an error are logged at debug level only`() async throws {
        try await inEachOrder(seeds: 0..<1) { fleet in
            let log = RecordedLog(from: .debug)
            let redlock = try Redlock(configuration: fleet.configuration, logger: log.logger)
            let job = Task { try await redlock.every(.seconds(600), "report", limits: .init(attempts: 1)) { _ in throw DiscreetError() } }
            await fleet.advance(by: .seconds(5))
            job.cancel()
            try await job.value
            #expect(log.count("debug a job's error in detail") > 0)
            #expect(log.lines.filter { $0.contains("alice") }.map { $0.hasPrefix("debug") } == [true])
            #expect(log.count("a query has failed") == 1)
            await redlock.shutdown()
        }
    }
}
