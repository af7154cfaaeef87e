import Logging
import Redlock
import RedlockTesting
import TestSupport
import Testing

/// What becomes of a job whose body is cut off or throws, and what the log says. In virtual time.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct JobBodyTests {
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
    func `a body that swallows its cancellation has not completed, and is retried`(byOutage: Bool) async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            let invoices = Backend(fleet, items: 60, latency: .seconds(1))
            let deployment = JobDeployment(fleet, period: .seconds(600)) { _ in
                for invoice in try await invoices.unsent() { try? await invoices.send(invoice) }
            }
            try await cutOff(deployment, byOutage: byOutage, in: fleet)
            try await deployment.stopAll()
            #expect(deployment.runs.map(\.attempt) == [1, 2])
            #expect(try await invoices.unsent().isEmpty)
            #expect(deployment.log.count("info a job has completed") == 1)
            #expect(deployment.log.count("a job has failed, and will be tried again") == 1)
        }
    }

    @Test(arguments: [false, true], [false, true])
    func `the loop of the manual sends each invoice once, although it is cut off`(byOutage: Bool, ignoresCancellation: Bool) async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            let latency = Duration.seconds(ignoresCancellation ? 2 : 1)
            let invoices = Backend(fleet, items: 60, latency: latency, ignoresCancellation: ignoresCancellation)
            let logger = RecordedLog().logger
            let deployment = JobDeployment(fleet, period: .seconds(600)) { _ in try await sendInvoices(invoices, logger: logger) }
            try await cutOff(deployment, byOutage: byOutage, in: fleet)
            try await deployment.stopAll()
            #expect(deployment.runs.map(\.isCompleted) == [false, true])
            #expect(await invoices.done == Array(0..<60))
            #expect(deployment.log.count("info a job has completed") == 1)
        }
    }

    @Test func `a reentrant call in a job's body reuses the job's lease`() async throws {
        try await withVirtualClient(seeds: 0..<2) { fleet, redlock in
            let isSameToken = Shared<[Bool]>([])
            let job = Task {
                try await redlock.every(.seconds(3600), "report") { run in
                    let token = try await redlock.withLockIfAvailable("report", options: .reentrant) { $0.fencingToken }
                    isSameToken.withLock { $0.append(token == run.fencingToken) }
                }
            }
            await fleet.advance(by: .seconds(8))
            #expect(isSameToken.withLock { $0 } == [true])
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
