import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// Runs the subcommands on each kind of node that fails over.
    @Suite("Commands on nodes that fail over", .timeLimit(.minutes(3)))
    struct FailoverCommandTests {
        /// Admits a new node, and expects every subcommand to work on it.
        private func useEverySubcommand(_ program: Program, primary: RedisServer) async throws {
            let paused = try await program("status", "--json")
            #expect(paused.status == 69 && paused["nodes.0.primary"] == "127.0.0.1:\(primary.port)", "\(paused)")
            #expect(paused["nodes.0.pause_cause"] == "first_use" && paused["nodes.0.pause_ms"] ?? 0 > 0, "\(paused)")
            let limited = try await program("run", "x", "--wait", "2s", "--", "true")
            #expect(limited.status == 75 && limited.errors.contains("is paused"), "\(limited)")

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
                #expect(text.contains("the node") && !text.contains(/of 1 nodes|all 1 answer/), "\(text)")
            }
            #expect(try await program("release", "x", "--force", "--yes", "--json")["verdict"] == "released")
            #expect(await holder.process.end.status == 70)

            _ = try await primary.cli("CONFIG", "SET", "min-replicas-to-write", "9")
            let refused = try await program("status", "--json")
            #expect(refused.output.contains("start a replica"), "\(refused)")
            _ = try await primary.cli("CONFIG", "SET", "min-replicas-to-write", "0")
        }

        @Test("behind Sentinels")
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

        @Test("behind one address, whose pause after a failover run waits through, and admit --yes does not end")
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
