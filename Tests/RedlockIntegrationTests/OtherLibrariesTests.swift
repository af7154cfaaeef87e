import RedisServers
import Redlock
import TestSupport
import Testing

/// Clients of this library and of Python's lock libraries exclude each other on the same servers, in both directions.
///
/// `.ci/other-libraries` installs the libraries and runs this suite.
@Suite(.takesTurns, .timeLimit(.minutes(2))) struct OtherLibrariesTests {
    private func expectExclusion(
        _ module: PythonPeer.Library, keyPrefix: String = "", servers: Int = 3
    ) async throws {
        try await withRedisFleet(servers) { fleet in
            try await withRedlock(fleet.urls, { $0.keyPrefix = keyPrefix }) { redlock in
                let python = try await PythonPeer(module, servers: fleet.servers)
                #expect(try await python.take("r") == "taken")
                let refused = try await redlock.tryAcquire("r", ttl: .seconds(30), options: .manual)
                #expect(refused == nil)
                // The rollback of our failed attempt has left Python's lock in place.
                #expect(try await python.take("r") == "refused")

                let waiting = Task { try await redlock.acquire("r", ttl: .seconds(30), waiting: .seconds(30), options: .manual) }
                #expect(try await python.release("r") == "released")
                let lease = try await waiting.value
                #expect(try await python.take("r") == "refused")
                // Python's failed attempt has left our lock in place.
                try await lease.extend()
                await lease.release()
                #expect(try await python.take("r") == "taken")
            }
        }
    }

    @Test(.needs(.redlock)) func `redlock-py`() async throws { try await expectExclusion(.redlock) }

    @Test(.needs(.pottery)) func `pottery`() async throws { try await expectExclusion(.pottery, keyPrefix: "redlock:") }

    @Test(.needs(.redis)) func `the lock of redis-py`() async throws { try await expectExclusion(.redis, servers: 1) }
}
