import Logging
import RedisServers
import Redlock
import TestSupport
import Testing

@Suite(.takesTurns, .timeLimit(.minutes(3))) struct LostWitnessTests {
    @Test func `a client warns of a frozen Sentinel that its lookups can do without`() async throws {
        try await withSentinelGroup(.init(downAfterMilliseconds: 60_000)) { group in
            let frozen = group.sentinels[2]
            frozen.pause()
            defer { frozen.resume() }
            let log = RecordedLog(from: .warning)
            let redlock = try Redlock(configuration: RedlockConfiguration(nodes: [group.url]), logger: log.logger)
            try await eventually("the warning", within: .seconds(150)) {
                log.lines.contains { $0.contains("no more may fail: 127.0.0.1:\(frozen.port)") }
            }
            await redlock.shutdown()
        }
    }
}
