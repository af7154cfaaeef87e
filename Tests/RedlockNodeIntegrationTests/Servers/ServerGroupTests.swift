import RedisServers
import TestSupport
import Testing

/// Groups of servers that fail over: a primary with replicas, a Sentinel group and a Cluster.
@Suite(.takesTurns, .timeLimit(.minutes(3)))
struct ServerGroupTests {
    /// A login with characters that URLs must escape.
    private let login = RedisServer.Options(password: "p/w:@", username: "app")

    /// Since Redis 7.2, a redirection names a TLS port only to a client that uses TLS, and `cli` uses the Unix socket.
    private func get(_ key: String, atPortOf server: RedisServer) async throws -> String {
        var arguments = ["-h", "127.0.0.1", "-p", "\(server.port)"]
        if let tls = server.options.tls { arguments += ["--tls", "--cacert", tls.authorityPath] }
        if let user = server.options.username { arguments += ["--user", user] }
        let variables = server.options.password.map { ["REDISCLI_AUTH": $0] } ?? [:]
        return try await Program("redis-cli").run(arguments + ["GET", key], variables: variables)
    }

    @Test("a promoted replica misses later writes, and its former primary loses them when it is re-pointed")
    func replicas() async throws {
        try await withReplicatedServers(replicas: 2, login) { group in
            #expect(try await group[0].cli("SET", "key", "copied") == "OK")
            try await group[1].waitUntilSynced(with: group[0])
            try await group[1].promoteToPrimary()
            #expect(try await group[0].cli("SET", "key", "lost") == "OK")
            try await group.repointAll(to: group[1])
            for server in group.servers {
                #expect(try await server.cli("GET", "key") == "copied")
                #expect(try await server.replicationInfo()["role"] == (server === group[1] ? "master" : "slave"))
            }
        }
    }

    @Test(
        "Sentinels fail over on request and after a crash, and remember that through a restart", .long, arguments: [false, true])
    func sentinels(isSecured: Bool) async throws {
        var options = SentinelGroup.Options()
        if isSecured {
            options = .init(servers: login, sentinelPassword: "s&t", sentinelUsername: "watcher")
            options.servers.tls = try await CertificateAuthority().certificate()
        }
        let pids = try await withSentinelGroup(options) { group in
            let hosts = group.sentinels.map { "127.0.0.1:\($0.port)" }.joined(separator: ",")
            if let authority = options.servers.tls?.authorityPath {
                let query = "sentinel_username=watcher&sentinel_password=s%26t&ca=\(authority)"
                #expect(group.url == "rediss+sentinel://app:p%2Fw%3A%40@\(hosts)/locks?\(query)")
            } else {
                #expect(group.url == "redis+sentinel://\(hosts)/locks")
            }

            let first = try await group.primary()
            let second = try await group.failOver()
            #expect(second !== first)
            try await group.waitUntilSettled()
            #expect(try await first.replicationInfo()["master_port"] == "\(second.port)")

            await second.kill()
            #expect(try await group.primary(otherThan: second) === first)
            #expect(try await first.cli("SET", "key", "value") == "OK")

            let id = try await group.sentinels[0].cli("SENTINEL", "MYID")
            try await group.sentinels[0].restart()
            #expect(try await group.sentinels[0].cli("SENTINEL", "MYID") == id)
            #expect(try await group.sentinels[0].state(of: "locks")["config-epoch"].flatMap { Int($0) } ?? 0 > 0)
            return group.sentinels.compactMap(\.pid) + group.servers.compactMap(\.pid)
        }
        #expect(pids.count == 4)
        #expect(!pids.contains(where: ProcessTable.contains))
    }

    @Test("a Cluster fails a slot over on request and after a crash, and moves it key by key", .long, arguments: [false, true])
    func cluster(isSecured: Bool) async throws {
        let options = isSecured ? RedisCluster.Options(servers: login, authority: try await CertificateAuthority()) : .init()
        let pids = try await withRedisCluster(options) { cluster in
            let hosts = cluster.servers.prefix(3).map { "127.0.0.1:\($0.port)" }.joined(separator: ",")
            if let authority = options.authority?.certificatePath {
                #expect(cluster.url == "rediss+cluster://app:p%2Fw%3A%40@\(hosts)?ca=\(authority)")
            } else {
                #expect(cluster.url == "redis+cluster://\(hosts)")
            }

            let slot = try await cluster.slot(ofKey: "{tag}")
            let first = try await cluster.owner(ofSlot: slot)
            #expect(try await first.cli("MSET", "{tag}a", "1", "{tag}b", "2") == "OK")
            let second = try await cluster.failOver(slot: slot)
            try await cluster.waitUntilSettled()
            #expect(try await get("{tag}a", atPortOf: first) == "MOVED \(slot) 127.0.0.1:\(second.port)")

            let migration = try await cluster.beginMoving(slot: slot)
            try await migration.move(["{tag}a"])
            #expect(try await migration.remainingKeys() == ["{tag}b"])
            #expect(try await get("{tag}a", atPortOf: second) == "ASK \(slot) 127.0.0.1:\(migration.target.port)")
            try await migration.finish()
            #expect(try await cluster.owner(ofSlot: slot) === migration.target)

            let replica = try await cluster.replica(of: migration.target)
            try await replica.waitUntilSynced(with: migration.target)
            await migration.target.kill()
            #expect(try await cluster.owner(ofSlot: slot, otherThan: migration.target) === replica)
            try await migration.target.restart()
            try await cluster.waitUntilSettled()
            #expect(try await replica.cli("MGET", "{tag}a", "{tag}b") == "1\n2")
            return cluster.servers.compactMap(\.pid)
        }
        #expect(pids.count == 6)
        #expect(!pids.contains(where: ProcessTable.contains))
    }
}
