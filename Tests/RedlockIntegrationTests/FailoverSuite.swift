import Logging
import Redlock
import TestSupport
import Testing

/// The helpers of suites that test nodes that fail over.
protocol FailoverSuite {}

extension FailoverSuite {
    func withClients(
        _ urls: [String], maxTTL: Duration = .seconds(60), prefix: String = "", log: RecordedLog = RecordedLog(from: .warning),
        _ body: (_ mine: Redlock, _ theirs: Redlock) async throws -> Void
    ) async throws {
        var configuration = RedlockConfiguration.test(urls)
        configuration.quarantinesRestartedNodes = true
        configuration.maxTTL = maxTTL
        configuration.keyPrefix = prefix
        configuration.waiting = .seconds(60)
        let mine = try Redlock(configuration: configuration, logger: log.logger)
        let theirs = try Redlock(configuration: configuration, logger: RecordedLog(from: .warning).logger)
        do {
            try await body(mine, theirs)
        } catch {
            Issue.record(error)
        }
        await mine.shutdown(grace: .zero)
        await theirs.shutdown(grace: .zero)
    }

    func outage(of redlock: Redlock, says text: String) async throws {
        try await eventually("the outage says \(text)") { redlock.outage.map { "\($0)".contains(text) } == true }
    }
}
