import CommandOutput
import Foundation
import RedisServers
import Synchronization

/// The test environment for one recipe under one fault: its servers and clients, and queries for the servers' state.
final class Stage: Sendable {
    let recipe: Recipe
    private let servers: [RedisServer]
    /// The replica of the first server, if the scenario has one.
    let replica: RedisServer?
    /// The socket paths to which clients connect. The first is a symbolic link that a failover points at the replica,
    /// like a DNS name.
    private let sockets: [String]
    private let clients = Mutex<[RecipeClient]>([])

    private init(_ recipe: Recipe, _ servers: [RedisServer], _ replica: RedisServer?) throws {
        self.recipe = recipe
        self.servers = servers
        self.replica = replica
        sockets = servers.prefix(1).map { "\($0.directoryPath)/address" } + servers.dropFirst().map(\.unixSocketPath)
        if let first = servers.first { try lead(to: first) }
    }

    private func lead(to server: RedisServer) throws {
        try? FileManager.default.removeItem(atPath: sockets[0])
        try FileManager.default.createSymbolicLink(atPath: sockets[0], withDestinationPath: server.unixSocketPath)
    }

    /// Runs `body` with fresh servers, which are gone afterwards.
    ///
    /// - Parameter failover: whether the first server gets a replica even if the deployment has none.
    static func with<Value>(_ recipe: Recipe, failover: Bool, _ body: (Stage) async throws -> Value) async throws -> Value {
        try await withRedisFleet(recipe.deployment.count) { fleet in
            try await withRedisFleet(failover || recipe.deployment == .oneWithReplica ? 1 : 0) { replicas in
                for server in fleet.servers { try await server.admit() }
                for replica in replicas.servers { try await replica.copy(fleet[0]) }
                // A server's term is admitted only now, because its first replica changes its replication ID.
                if recipe.isRedlock, recipe.deployment == .oneWithReplica { try await fleet[0].admitFirstTerm() }
                let stage = try Stage(recipe, fleet.servers, replicas.servers.first)
                return try await ending(with: { for client in stage.clients.withLock(\.self) { await client.close() } }) {
                    try await body(stage)
                }
            }
        }
    }

    func client(_ conduct: Conduct = Conduct()) async throws -> RecipeClient {
        let client = try await recipe.connect(sockets.map { "redis+unix://\($0)" }, conduct)
        clients.withLock { $0.append(client) }
        return client
    }

    func isLocked(_ key: String) async throws -> Bool { try await count("EXISTS", key, "1") > servers.count / 2 }

    /// Whether a majority of the servers has the key without a TTL.
    func isLockedForever(_ key: String) async throws -> Bool { try await count("PTTL", key, "-1") > servers.count / 2 }

    /// Counts the running servers that give the expected reply to a command on `key`. The replica stands in for the
    /// first server once that is dead.
    private func count(_ question: String, _ key: String, _ answer: String) async throws -> Int {
        let current = servers.first?.pid == nil ? servers + [replica].compactMap(\.self) : servers
        var count = 0
        for server in current where server.pid != nil { if try await server.cli(question, key) == answer { count += 1 } }
        return count
    }

    func wait(for what: String, until condition: () async throws -> Bool) async throws {
        if try await !eventually(within: Self.stepTimeout, condition) { throw ToolFailure("waited \(Self.stepTimeout) for \(what)") }
    }

    /// How long the harness waits for any step of a scenario before it gives up.
    static let stepTimeout = Duration.seconds(30)

    /// A ttl that does not end during a test.
    static let longTTL = Duration.seconds(30)

    func kill(_ count: Int) async { for server in servers.prefix(count) { await server.kill() } }

    /// Pauses the replica and closes its replication link, so that it receives no further writes.
    func cutReplication() async throws {
        replica?.pause()
        try await servers[0].perform("CLIENT", "KILL", "TYPE", "replica")
    }

    /// Waits until every server has the lock, kills the first server, and promotes its replica.
    func failOver() async throws {
        guard let replica else { throw ToolFailure("there is no replica to promote") }
        // The client may have waited only for a majority.
        try await wait(for: "every server to have the lock") { try await count("EXISTS", "tickets", "1") == servers.count }
        await kill(1)
        replica.resume()
        await replica.promote()
        try lead(to: replica)
    }
}
