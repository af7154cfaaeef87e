import FaultyLinks
import Foundation
import RedisServers
import Redlock
import TestSupport
import Testing

extension EndToEnd {
    /// Follows the runbook's procedures for a primary with replicas.
    @Suite(.takesTurns, .long, .timeLimit(.minutes(10)))
    struct RunbookPrimaryTests {
        @Test(arguments: [SceneSite.Kind.managedAddress, .sentinel, .cluster])
        func `a node has failed over`(kind: SceneSite.Kind) async throws {
            try await SceneSite.with(kind) { site, settings in
                try await Scene.play(settings, keeping: OtherData(url: settings.nodes[0], servers: site.servers)) { scene in
                    try await site.lose { try await scene.rollOut(nodes: settings.nodes) }
                    let steps = try PrintedSteps("A node has failed over")
                    try await scene.waitForVotes(steps.line("redlock status"))
                    try steps.read("check `replicaof` in both servers' configuration files")
                    if kind == .managedAddress { try writeRoles(former: site.servers[0], successor: site.servers[1]) }
                    try await scene.run(steps.line("redlock doctor"))
                }
            }
        }

        /// `RunbookClusterTests` changes the primaries of a Cluster.
        @Test(arguments: [SceneSite.Kind.managedAddress, .sentinel])
        func `change the primary`(kind: SceneSite.Kind) async throws {
            try await SceneSite.with(kind) { site, settings in
                let (former, successor) = (site.servers[0], site.servers[1])
                // No pause ends during this test, so a new primary votes only if it needs none.
                let settings = SceneSettings(nodes: settings.nodes, maxTTLSeconds: 600)
                try await patiently("the node is admitted") { try await settings.terminal("admit", "--yes").status == 0 }
                try await Scene.play(settings, keeping: OtherData(url: settings.nodes[0], servers: site.servers)) { scene in
                    let lease = try #require(scene.ledger.leases(of: SceneService.keptLock).last)
                    try await lease.extend(to: .seconds(settings.maxTTLSeconds))
                    let steps = try PrintedSteps("Change the primary")
                    try steps.read("2. Promote the replica")
                    try await handOver(on: site, in: scene)
                    try steps.read("3. Check both servers' configuration files")
                    try writeRoles(former: former, successor: successor)
                    try await scene.waitForVotes(steps.line("redlock status"))
                    try steps.read("5. On the old primary")
                    try await former.perform(steps.command("CLIENT KILL"))
                    try await former.obey(steps.command("CLIENT UNPAUSE"))

                    // These checks come before the restart, which would also close the application's connection.
                    try await scene.waitForApplication()
                    try await scene.waitForLocks()
                    try await patiently("the holder extends its lock") { (try? await lease.extend()) != nil }
                    try await former.restartFromFile(after: SIGKILL)
                    try await former.waitUntilSynced(with: successor)
                }
                #expect(try await successor.hasPrimaryRole())
            }
        }

        @Test func `give up a failover to a replica that the primary cannot reach`() async throws {
            let closedPort = try HeldPort()
            try await SceneSite.with(.managedAddress) { site, settings in
                let (primary, replica) = (site.servers[0], site.servers[1])
                try await replica.obey(["CONFIG", "SET", "replica-announce-port", "\(closedPort.number)"])
                try await replica.perform("CLIENT", "KILL", "TYPE", "master")
                try await Scene.play(settings, keeping: OtherData(url: settings.nodes[0], servers: site.servers)) { scene in
                    try await scene.startApplication { primary.port }
                    let steps = try PrintedSteps("Change the primary")
                    try steps.read("### Planned failover behind one endpoint")
                    let failover = try steps.command("FAILOVER", ["HOST": "127.0.0.1", "PORT": "\(closedPort.number)"])
                    try await patiently("the primary has stepped down") {
                        _ = try? await primary.command(failover)
                        return try await !primary.hasPrimaryRole()
                    }
                    try #require(try await !replica.takesOver())
                    if steps.says("`FAILOVER ABORT`", before: "stop here") { try await primary.obey(["FAILOVER", "ABORT"]) }
                    try #require(try await primary.hasPrimaryRole())
                }
            }
        }

        /// Hands the role to the replica while an application writes.
        private func handOver(on site: SceneSite, in scene: Scene) async throws {
            if case .address(let group, let link) = site {
                try await scene.startApplication { link.port }
                let steps = try PrintedSteps("Change the primary")
                try steps.read("### Planned failover behind one endpoint")
                try await group[0].obey(steps.command("FAILOVER", ["HOST": "127.0.0.1", "PORT": "\(group[1].port)"]))
                try await group[0].waitUntilSynced(with: group[1])
                try steps.read("Switch the endpoint to the new primary, and leave open connections alone")
                await link.forwardNewConnections(to: group[1].port)
            } else if case .sentinel(let group) = site {
                try await scene.startApplication { try await group.primary().port }
                try await patiently("the replica is promoted") { try await tryToChangePrimary(of: group) }
                try await group.waitUntilSettled()
            }
        }

        private func writeRoles(former: RedisServer, successor: RedisServer) throws {
            let steps = try PrintedSteps("Change the primary")
            try steps.read("Remove `replicaof` from the new primary's `redis.conf`")
            try successor.edit("replicaof")
            try former.edit("replicaof", to: steps.line("replicaof", ["HOST": "127.0.0.1", "PORT": "\(successor.port)"]))
        }

        @Test func `turn on persistence under Sentinel, fail over, and kill both servers`() async throws {
            try await SceneSite.withSentinels { group, settings in
                try await Scene.play(settings, keeping: OtherData(url: group.url, servers: group.servers)) { scene in
                    for server in group.servers { try await server.turnOnPersistence() }
                    // A running service would restore its jobs by itself.
                    await scene.stopServices()
                    try await group.servers[1].waitUntilSynced(with: group.servers[0])
                    // The Sentinels rewrite both servers' files.
                    try await group.failOver()
                    try await group.waitUntilSettled()
                    for server in group.servers.reversed() { try await server.restartFromFile(after: SIGKILL) }
                    try scene.startServices()
                }
            }
        }

        /// A Sentinel refuses a failover while it has no recent news of the replica.
        private func tryToChangePrimary(of group: SentinelGroup) async throws -> Bool {
            let (former, successor) = (group.servers[0], group.servers[1])
            if try await successor.hasPrimaryRole() { return true }
            let values = placeholders(group, primary: successor)
            let steps = try PrintedSteps("Change the primary")
            try steps.read("Sentinel with Valkey 9")
            let reply = try await send(steps.line("SENTINEL FAILOVER", values), to: group.sentinels[0])
            guard reply.hasPrefix("ERR") else { return try await successor.takesOver() }

            try await former.obey(steps.command("CONFIG SET"))
            try await former.obey(steps.command("CLIENT PAUSE"))
            try steps.read("Wait until the replicas have")
            try await successor.waitUntilSynced(with: former)
            _ = try await send(steps.line("SENTINEL FAILOVER", values), to: group.sentinels[0])
            let isPromoted = try await successor.takesOver()
            if isPromoted { try await former.obey(steps.command("REPLICAOF", values)) }
            try await former.obey(steps.command("CLIENT UNPAUSE"))
            return isPromoted
        }

        @Test func `replace every Sentinel`() async throws {
            try await SceneSite.withSentinels { group, settings in
                // The failover gives the Sentinels an epoch to forget.
                try await group.failOver()
                try await group.waitUntilSettled()
                try await Scene.play(settings) { scene in
                    for sentinel in group.sentinels {
                        let steps = try PrintedSteps("Replace or re-point Sentinels")
                        try await scene.run(steps.line("redlock doctor"))
                        try steps.read("2. Start the new Sentinel with the old Sentinel's hostname")
                        try steps.read("have it monitor the *current* primary")
                        try await replace(sentinel)
                        try steps.read("learn the epoch")
                        try await patiently("the Sentinel has the epoch") {
                            let state = try? await sentinel.state(of: group.options.name)
                            return (state?["config-epoch"] ?? "0") != "0"
                        }
                    }
                }
            }
        }

        /// Restarts a Sentinel without its identity, and without all that it has learned except the primary's address.
        private func replace(_ sentinel: RedisSentinel) async throws {
            let match = try await sentinel.cli("INFO", "server").firstMatch(of: /config_file:(\S+)/)
            let path = String(try #require(match).1)
            await sentinel.kill()
            let learned = /(?m)^sentinel (?:myid|known-\w+|\w+-epoch) .*$/
            try String(contentsOfFile: path, encoding: .utf8).replacing(learned, with: "").write(
                toFile: path, atomically: true, encoding: .utf8)
            try await sentinel.restart()
        }

        @Test func `point the Sentinels to another server`() async throws {
            try await SceneSite.withSentinels { group, settings in
                let (former, successor) = (group.servers[0], group.servers[1])
                let values = placeholders(group, primary: successor)
                try await Scene.play(settings, keeping: OtherData(url: group.url, servers: group.servers)) { scene in
                    try await scene.startApplication { try await group.primary().port }
                    let steps = try PrintedSteps("Replace or re-point Sentinels")
                    try steps.read("### Point the Sentinels at another server")
                    try steps.read("1. [Export the jobs]")
                    try await scene.exportJobs()
                    let remove = try steps.line("SENTINEL REMOVE", values)
                    for sentinel in group.sentinels { #expect(try await send(remove, to: sentinel) == "OK\n") }
                    try await former.obey(steps.command("CLIENT PAUSE"))
                    try steps.read("wait until B has reached A's `master_repl_offset`")
                    try await successor.waitUntilSynced(with: former)
                    try await successor.obey(steps.command("REPLICAOF"))
                    try steps.read("remove `replicaof` from its `redis.conf`")
                    try successor.edit("replicaof")
                    let monitor = try steps.line("SENTINEL MONITOR", values)
                    for sentinel in group.sentinels { #expect(try await send(monitor, to: sentinel) == "OK\n") }
                    try steps.read("Import the jobs")
                    try await scene.importJobs()
                    try await scene.waitForVotes("redlock status")
                    try steps.read("7. Add")
                    try former.edit("replicaof", to: steps.line("replicaof", values))
                    try steps.read("and restart A")
                    try await former.restartFromFile(after: SIGKILL)
                    try await former.waitUntilSynced(with: successor)
                }
            }
        }

        @Test func `rotate the password with which replicas and Sentinels log in, and fail over`() async throws {
            let lines = ["user shop on >PASSWORD >NEWPASSWORD ~* &* +@all", "masteruser shop"]
            let servers = RedisServer.Options(password: "PASSWORD", username: "admin", extra: lines)
            try await withSentinelGroup(.init(servers: servers, downAfterMilliseconds: 600_000)) { group in
                let steps = try PrintedSteps("Rotate the password")
                let forReplicas = try steps.command("CONFIG SET")
                let forSentinels = try steps.line("SENTINEL SET", ["NAME": group.options.name]) + " auth-user shop"
                for server in group.servers { try await server.obey(forReplicas) }
                for sentinel in group.sentinels { #expect(try await send(forSentinels, to: sentinel) == "OK\n") }
                try steps.read("4. Remove the old password")
                for server in group.servers {
                    try await server.obey(["ACL", "SETUSER", "shop", "<PASSWORD"])
                    // A connection outlasts its password.
                    try await server.perform("CLIENT", "KILL", "USER", "shop")
                }
                try await group.failOver()
                try await group.waitUntilSettled()
            }
        }

        private func placeholders(_ group: SentinelGroup, primary: RedisServer) -> [String: String] {
            ["NAME": group.options.name, "HOST": "127.0.0.1", "PORT": "\(primary.port)", "QUORUM": "2"]
        }

        private func send(_ line: String, to sentinel: RedisSentinel) async throws -> String {
            try await Program().shell("redis-cli -h 127.0.0.1 -p \(sentinel.port) \(line)").output
        }
    }
}
