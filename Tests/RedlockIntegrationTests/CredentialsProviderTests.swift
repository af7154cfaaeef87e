import RedisServers
import Redlock
import Synchronization
import TestSupport
import Testing

/// Credentials that the client fetches before each connection, with code of the user that may do anything.
@Suite(.takesTurns, .timeLimit(.minutes(2))) struct CredentialsProviderTests {
    private struct VaultIsSealed: Error { let secret = "hunter2" }

    /// A server that lets nobody in but the user `locks`, and a client that asks `provider` for the password.
    private func withProvider(
        password: String = "first", timeout: Duration = .seconds(10),
        _ provider: @escaping @Sendable () async throws -> RedlockConfiguration.Credentials,
        _ body: (RedisServer, Redlock) async throws -> Void
    ) async throws {
        try await withRedisServer(.init(password: "admin", username: "admin")) { server in
            try await server.perform("ACL", "SETUSER", "locks", "on", ">" + password, "~*", "&*", "+@all")
            let change = { (configuration: inout RedlockConfiguration) in
                configuration.nodes = [.init(host: "127.0.0.1", port: server.port, authentication: .provider(provider))]
                configuration.connection.timeout = timeout
                configuration.connection.reconnect = .init(base: .milliseconds(5), cap: .milliseconds(20))
            }
            try await withRedlock([], change) { try await body(server, $0) }
        }
    }

    /// The reason why the node cannot be used, as the error of a caller has it.
    private func reason(_ redlock: Redlock) async throws -> String? {
        do throws(RedlockError) {
            guard let lease = try await redlock.tryAcquire("r", ttl: .seconds(10), options: .manual) else { return "the lock is taken" }
            await lease.release()
            return nil
        } catch { return error.nodes.first?.reason ?? error.message }
    }

    @Test func `a rotated password is used by the next connection`() async throws {
        let password = Mutex("first")
        let calls = Atomic(0)
        let provider: @Sendable () async throws -> RedlockConfiguration.Credentials = {
            calls.add(1, ordering: .relaxed)
            return .init(username: "locks", password: password.withLock { $0 })
        }
        try await withProvider(provider) { server, redlock in
            try await redlock.withLock("r", ttl: .seconds(10)) { _ in }
            try await server.perform("ACL", "SETUSER", "locks", "resetpass", ">second")
            password.withLock { $0 = "second" }
            let before = calls.load(ordering: .relaxed)
            try await server.perform("CLIENT", "KILL", "USER", "locks")
            try await redlock.withLock("r", ttl: .seconds(10)) { _ in }
            #expect(calls.load(ordering: .relaxed) > before)
        }
    }

    @Test func `if the last password is rejected, the error names the provider that has failed`() async throws {
        let isSealed = Atomic(false)
        let provider: @Sendable () async throws -> RedlockConfiguration.Credentials = {
            if isSealed.load(ordering: .relaxed) { throw VaultIsSealed() }
            return .init(username: "locks", password: "first")
        }
        try await withProvider(provider) { server, redlock in
            try await redlock.withLock("r", ttl: .seconds(10)) { _ in }
            isSealed.store(true, ordering: .relaxed)
            try await server.perform("CLIENT", "KILL", "USER", "locks")
            try await redlock.withLock("r", ttl: .seconds(10)) { _ in }
            try await server.perform("ACL", "SETUSER", "locks", "resetpass", ">second")
            try await server.perform("CLIENT", "KILL", "USER", "locks")
            try await eventually("the provider's error") { try await reason(redlock)?.contains("threw VaultIsSealed") == true }
        }
    }

    @Test func `lookups work with a provider for the Sentinels that is slower than they may be`() async throws {
        try await withSentinelGroup(.init(sentinelPassword: "secret", downAfterMilliseconds: 60_000)) { group in
            let change = { (configuration: inout RedlockConfiguration) in
                configuration.quarantinesRestartedNodes = true
                configuration.connection.timeout = .seconds(1)
                configuration.nodes[0].sentinelAuthentication = .provider {
                    try await Task.sleep(for: .seconds(1.5))
                    return .init(password: "secret")
                }
            }
            try await withRedlock([group.url], change) { redlock in
                try await eventually("the pause of the first term") { redlock.outage?.retryAfter != nil }
            }
        }
    }

    @Test func `a provider that fails is named in the error, without its secrets, and asked again`() async throws {
        let isSealed = Atomic(true)
        let provider: @Sendable () async throws -> RedlockConfiguration.Credentials = {
            if isSealed.load(ordering: .relaxed) { throw VaultIsSealed() }
            return .init(username: "locks", password: "first")
        }
        try await withProvider(provider) { _, redlock in
            let expected = "cannot be logged in to: the credentials provider threw VaultIsSealed; log the reason there"
            #expect(try await reason(redlock) == expected)
            isSealed.store(false, ordering: .relaxed)
            try await redlock.withLock("r", ttl: .seconds(10)) { _ in }
        }
    }
}
