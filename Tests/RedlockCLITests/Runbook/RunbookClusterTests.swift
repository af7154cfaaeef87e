import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// Follows the runbook's procedures for a Cluster.
    @Suite(.takesTurns, .long, .timeLimit(.minutes(10)))
    struct RunbookClusterTests {
        @Test(arguments: [false, true])
        func `restart a Cluster's servers`(hasVoters: Bool) async throws {
            try await SceneSite.withCluster(hasVoters: hasVoters) { cluster, settings in
                let shards = Array(zip(cluster.servers.prefix(3), cluster.servers.suffix(3)))
                try await Scene.play(settings, keeping: OtherData(url: cluster.url, servers: cluster.servers)) { scene in
                    let steps = try PrintedSteps("Restart a Cluster's servers")
                    try await scene.run(steps.line("redlock doctor"))
                    try steps.read("restart the replicas one at a time")
                    for (primary, replica) in shards {
                        try await replica.restart()
                        try await replica.waitUntilSynced(with: primary)
                    }
                    let failOver = try steps.command("CLUSTER FAILOVER")
                    try steps.read("until the old primary reports `role:slave`")
                    let status = try steps.line("redlock status")
                    try steps.read("Only then, restart the old primary")
                    for (primary, replica) in shards {
                        try await cluster.waitUntilSettled()
                        try await patiently("the replica is promoted") {
                            try await replica.perform(failOver)
                            return try await replica.takesOver()
                        }
                        try await patiently("the former primary is a replica") { try await !primary.hasPrimaryRole() }
                        try await scene.waitForVotes(status)
                        try await primary.restart()
                    }
                }
            }
        }

        @Test(arguments: [false, true])
        func `reshard a Cluster`(hasVoters: Bool) async throws {
            try await SceneSite.withCluster(hasVoters: hasVoters) { cluster, settings in
                let target = try await addShard(to: cluster)
                let data = OtherData(url: cluster.url, servers: cluster.servers, hashTag: hasVoters ? "{voter1-720}" : "{redlock}")
                let slot = try await cluster.slot(ofKey: data.hashTag)
                let source = try await cluster.owner(ofSlot: slot)
                let sourceID = try await source.cli("CLUSTER", "MYID")
                let targetID = try await target.cli("CLUSTER", "MYID")
                let address = "127.0.0.1:\(source.port)"
                let values = ["SLOT": "\(slot)", "SOURCE_ID": sourceID, "TARGET_ID": targetID, "HOST:PORT": address]
                try await Scene.play(settings, keeping: data) { scene in
                    let steps = try PrintedSteps("Reshard a Cluster")
                    try steps.read("3. Move the slot")
                    try await target.obey(steps.command("CLUSTER SETSLOT", values))
                    try await source.obey(steps.command("CLUSTER SETSLOT", values))
                    try await scene.run(steps.line("redis-cli --cluster", values))
                    #expect(try await cluster.owner(ofSlot: slot, otherThan: source).port == target.port)
                    try await scene.waitForVotes(steps.line("redlock status"))
                    try steps.read("Then wait for one full TTL")
                    try await Task.sleep(for: .seconds(settings.maxTTLSeconds))
                    let answers = "--cluster-from \(sourceID) --cluster-to \(targetID) --cluster-slots 5 --cluster-yes"
                    try await scene.run("\(steps.line("redis-cli --cluster")) \(address) \(answers)")
                }
            }
        }

        /// Makes a fourth shard, without slots, out of the last two replicas, and returns its primary.
        private func addShard(to cluster: RedisCluster) async throws -> RedisServer {
            let (primary, replica) = (cluster.servers[5], cluster.servers[4])
            try await primary.obey(["CLUSTER", "RESET", "SOFT"])
            for other in cluster.servers where other !== primary {
                let busPort = try await other.cli("CONFIG", "GET", "cluster-port").filter(\.isNumber)
                try await primary.obey(["CLUSTER", "MEET", "127.0.0.1", "\(other.port)", busPort])
            }
            let id = try await primary.cli("CLUSTER", "MYID")
            for server in cluster.servers {
                try await patiently("the new primary is known") { try await !server.cli("CLUSTER", "REPLICAS", id).hasPrefix("ERR") }
            }
            try await replica.obey(["CLUSTER", "REPLICATE", id])
            try await patiently("the new primary knows all slots") { try await primary.cli("CLUSTER", "INFO").contains("cluster_state:ok") }
            return primary
        }
    }
}
