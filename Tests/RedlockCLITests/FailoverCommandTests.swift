import Foundation
import RedisServers
import Redlock
import TestSupport
import Testing

extension EndToEnd {
    /// Runs the subcommands on each kind of node that fails over.
    @Suite("Commands on nodes that fail over", .takesTurns, .timeLimit(.minutes(3)))
    struct FailoverCommandTests {
        /// Admits a new node, and expects every subcommand to work on it.
        private func useEverySubcommand(_ program: Program, primary: RedisServer) async throws {
            let paused = try await program("status", "--json")
            #expect(paused.status == 69 && paused["nodes.0.primary"] == "127.0.0.1:\(primary.port)", "\(paused)")
            #expect(paused["nodes.0.pause_cause"] == "first_use" && paused["nodes.0.pause_ms"] ?? 0 > 0, "\(paused)")
            let limited = try await program("run", "x", "--wait", "2s", "--", "true")
            #expect(limited.status == 75 && limited.errors.contains(/(is|are) paused/), "\(limited)")

            let admitted = try await program("admit", "--yes", "--json")
            #expect(admitted.status == 0 && admitted["nodes.0.pause_ms"] as Int? == nil, "\(admitted)")
            let doctor = try await program("doctor", "--json", "--timeout", "10s")
            #expect(doctor["verdict"] == "ok", "\(doctor)")
            let bench = try await program("bench", "--duration", "200ms", "--workers", "2")
            #expect(bench.status == 0, "\(bench)")

            let holder = try await Holder(program, "--ttl", "3s", script: Holder.started("sleep 60"))
            defer { holder.remove() }
            #expect(try await program("inspect", "x", "--json")["locks.verdict"] == ["held"])
            #expect(try await program("list", "--json")["locks.resource"] == ["x"])
            let watch = try await program("watch", "--json", "--count", "1")
            #expect(watch.output.contains("\"held\":1") && watch.output.contains("\"voting\":1"), "\(watch)")
            for command in [["status"], ["doctor"], ["inspect", "x"]] {
                let text = try await program.start(command).end.output
                #expect(text.contains("the node") && !text.contains(/of 1 nodes|all 1 respond/), "\(text)")
            }
            #expect(try await program("release", "x", "--force", "--yes", "--json")["verdict"] == "released")
            #expect(await holder.process.end.status == 70)

            try await primary.perform("CONFIG", "SET", "min-replicas-to-write", "9")
            let refused = try await program("status", "--json")
            #expect(refused.output.contains("start a replica"), "\(refused)")
            try await primary.perform("CONFIG", "SET", "min-replicas-to-write", "0")
        }

        @Test("behind Sentinels", .long)
        func sentinel() async throws {
            try await withSentinelGroup(.init(downAfterMilliseconds: 60_000)) { group in
                let program = Program(nodes: [group.url])
                try await useEverySubcommand(program, primary: group.servers[0])

                await group.sentinels[0].stop()
                let doctor = try await program("doctor", "--json")
                let details: [String] = try #require(doctor["checks.detail"])
                #expect(doctor.status == 0 && details.contains { $0.hasPrefix("1 of its 3 listed Sentinels") }, "\(doctor)")
            }
        }

        @Test("in a Cluster")
        func cluster() async throws {
            try await withRedisCluster(.init(nodeTimeoutMilliseconds: 60_000)) { cluster in
                let owner = try await cluster.owner(ofSlot: cluster.slot(ofKey: "{redlock}"))
                try await useEverySubcommand(Program(nodes: [cluster.url]), primary: owner)
            }
        }

        @Test("in a Cluster with voters, also with two on one shard, and with a shard down", .long)
        func voters() async throws {
            try await withRedisCluster(.init(nodeTimeoutMilliseconds: 60_000)) { cluster in
                let program = Program(nodes: [cluster.url + "?voters=3"], variables: ["REDLOCK_PREFIX": "app:"])
                #expect(try await program("status", "--json")["nodes.pause_cause"] == ["first_use", "first_use", "first_use"])
                #expect(try await program("admit", "--yes").status == 0)
                #expect(try await program("status").output.contains("\nvoter2  votes"))
                let doctor = try await program("doctor", "--json", "--timeout", "10s")
                #expect(doctor["verdict"] == "ok", "\(doctor)")
                #expect(try await program("bench", "--duration", "200ms", "--workers", "2").status == 0)
                let crowded = try await Program(nodes: [cluster.url + "?voters=5"])("doctor", "--json", "--timeout", "10s")
                #expect(crowded["nodes.state"] == Array(repeating: "quarantined", count: 5), "\(crowded)")
                for url in [cluster.url + "?voters=4", cluster.servers[0].url + "?voters=3"] {
                    let refused = try await Program(nodes: [url])("status")
                    #expect(refused.status == 64 && refused.errors.contains("voters"), "\(refused)")
                }

                var configuration = RedlockConfiguration(nodes: program.nodes)
                configuration.keyPrefix = "app:"
                let redlock = try Redlock(configuration: configuration)
                let service = Task { try await redlock.every(.seconds(366 * 86_400), "report") {} }
                try await eventually("the job's run") { try await program("jobs", "--json")["jobs.outcome"] == ["completed"] }
                service.cancel()
                _ = await service.result
                await redlock.shutdown()

                try await useLocksAndJobs(program, voters: 3)
                let firstShard = try await cluster.owner(ofSlot: cluster.slot(ofKey: "{voter1-720}"))
                await firstShard.kill()
                #expect(try await program("status", "--json")["nodes.state"] == ["unreachable", "votes", "votes"])
                #expect(try await program("doctor", "--timeout", "10s").status == 2)
                try await useLocksAndJobs(program, voters: 2)
            }
        }

        /// Expects the subcommands to see a lock, a cooldown and the job `report` on this many voters.
        private func useLocksAndJobs(_ program: Program, voters: Int) async throws {
            #expect(try await program("run", "cron", "--try", "--at-least", "1h", "--", "true").status == 0)
            let holder = try await Holder(program, "--ttl", "6s", script: Holder.started("sleep 60"))
            defer { holder.remove() }
            try await eventually("the lock on all voters") { try await program("inspect", "x", "--json")["locks.held_by"] == [voters] }
            let listed: [String]? = try await program("list", "--json")["locks.resource"]
            #expect(listed == ["cron", "x"])
            #expect(try await program("watch", "--json", "--count", "1").output.contains("\"voting\":\(voters)"))
            #expect(try await program("jobs", "--json")["jobs.job"] == ["cron", "report"])
            #expect(try await program("jobs", "report", "--retire", "--json")["verdict"] == "changed")
            #expect(try await program("jobs", "report", "--run-now", "--json")["verdict"] == "changed")
            for lock in ["cron", "x"] { #expect(try await program("release", lock, "--force", "--yes", "--json")["verdict"] == "released") }
            #expect(await holder.process.end.status == 70)
        }

        @Test("behind one address, whose pause after a failover run waits through, and admit --yes does not end", .long)
        func address() async throws {
            try await withTemporaryFolder { folder in
                try await withReplicatedServers { group in
                    let address = folder.appending(path: "s").path
                    try FileManager.default.createSymbolicLink(atPath: address, withDestinationPath: group[0].unixSocketPath)
                    let program = Program(nodes: ["redis+unix://\(address)"], variables: ["REDLOCK_FAILOVER": "1s"])
                    #expect(try await program("admit", "--yes").status == 0)
                    let print = ["--", "sh", "-c", "echo $REDLOCK_FENCING_TOKEN"]
                    let before = try await program.start(["run", "x"] + print).end
                    #expect(before.status == 0 && before.errors.isEmpty, "\(before)")

                    try await group[1].waitUntilSynced(with: group[0])
                    try await group[1].promoteToPrimary()
                    try FileManager.default.removeItem(atPath: address)
                    try FileManager.default.createSymbolicLink(atPath: address, withDestinationPath: group[1].unixSocketPath)

                    // This command finds the new primary first, and so meets the whole pause, which a short maxTTL shortens.
                    let after = try await program.start(["run", "x", "--try", "--max-ttl", "4s"] + print).end
                    #expect(after.status == 0 && after.errors.contains(/waiting \d+s, because .* has failed over/), "\(after)")
                    #expect(try #require(UInt64(after.output.dropLast())) > #require(UInt64(before.output.dropLast())))

                    // With the default maxTTL, the same pause still goes on.
                    let refused = try await program("admit", "--yes", "--json")
                    #expect(refused.status == 75 && refused.errors.contains("is not new"), "\(refused)")
                    #expect(refused["nodes.0.pause_cause"] == "failover", "\(refused)")

                    await group[1].kill()
                    #expect(try await program("run", "x", "--try", "--", "true").status == 75, "only a pause is waited through")
                }
            }
        }
    }
}
