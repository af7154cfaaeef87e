import Logging
import RedisServers
import Redlock
import TestSupport
import Testing

@Suite(.takesTurns, .timeLimit(.minutes(2))) struct UnverifiedNodeTests {
    @Test func `a client that does not verify a certificate locks, and logs a warning`() async throws {
        let authority = try await CertificateAuthority()
        try await withRedisServer(.init(tls: try await authority.certificate())) { server in
            let log = RecordedLog(from: .warning)
            let configuration = RedlockConfiguration.test(["rediss://localhost:\(server.port)#insecure"])
            let redlock = try Redlock(configuration: configuration, logger: log.logger)
            await (try await redlock.acquire("r", ttl: .seconds(30), waiting: .seconds(60), options: .manual)).release()
            try await eventually("the warning is logged") { log.lines.contains { $0.contains("without verifying its certificate") } }
            await redlock.shutdown()
        }
    }
}
