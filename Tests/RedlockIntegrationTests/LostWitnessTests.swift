import Logging
import RedisServers
import Redlock
import TestSupport
import Testing

@Suite(.takesTurns, .timeLimit(.minutes(3))) struct LostWitnessTests {
    @Test func `a client warns of a frozen Sentinel that its lookups can do without`() async throws {
        try await expectWarning(connectionTimeout: .seconds(1))
    }

    @Test(.long) func `a survey that takes longer than the time between two surveys still counts`() async throws {
        try await expectWarning(connectionTimeout: .seconds(14))
    }

    private func expectWarning(connectionTimeout: Duration) async throws {
        try await withSentinelGroup(.init(downAfterMilliseconds: 60_000)) { group in
            let frozen = group.sentinels[2]
            frozen.pause()
            defer { frozen.resume() }
            let log = RecordedLog(from: .warning)
            var configuration = RedlockConfiguration(nodes: [group.url])
            configuration.connection.timeout = connectionTimeout
            let redlock = try Redlock(configuration: configuration, logger: log.logger)
            try await eventually("the warning", within: .seconds(150)) {
                log.lines.contains { $0.contains("no more may fail: 127.0.0.1:\(frozen.port)") }
            }
            await redlock.shutdown()
        }
    }
}
