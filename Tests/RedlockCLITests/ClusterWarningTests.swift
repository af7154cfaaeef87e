import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    @Suite("Warnings about a Cluster on which locks work", .takesTurns, .timeLimit(.minutes(3)))
    struct ClusterWarningTests {
        private func admitted(_ url: String) async throws -> Program {
            let program = Program(nodes: [url], variables: ["REDLOCK_TIMEOUT": "10s"])
            let result = try await program("admit", "--yes")
            try #require(result.status == 0, "\(result)")
            return program
        }

        @Test("a forgotten voters is named from either side, although the two clients share no shard", .long)
        func forgottenVoters() async throws {
            try await withRedisCluster(.init(nodeTimeoutMilliseconds: 60_000)) { cluster in
                let plainShard = try await cluster.owner(ofSlot: cluster.slot(ofKey: "{redlock}"))
                for tag in ["{voter1-720}", "{voter2-719}", "{voter3-089}"] {
                    let slot = try await cluster.slot(ofKey: tag)
                    if try await cluster.owner(ofSlot: slot) === plainShard { try await cluster.moveSlot(slot) }
                }
                try await cluster.waitUntilSettled()
                let programs = [try await admitted(cluster.url), try await admitted(cluster.url + "?voters=3")]
                for (first, second) in zip(programs, programs.reversed()) {
                    let holder = try await Holder(first, script: Holder.started("exec sleep 600"))
                    defer { holder.remove() }
                    let run = ["run", "y", "--quiet", "--try", "--wait-for-nodes", "3s", "--", "true"]
                    for command in [run, ["inspect", "x"]] {
                        #expect(try await first.start(command).end.errors == "")
                        let result = try await second.start(command).end
                        #expect(result.errors.contains("?voters=") && (command != run || result.status == 75), "\(result)")
                    }
                    let status = try await second("status")
                    #expect(status.status == 69 && !status.output.contains("locks can be acquired"), "\(status)")
                    #expect(try await second("admit", "--yes").status == 0)
                    #expect(try await second("doctor", "--json").output.contains("?voters="))
                    holder.process.signal(SIGTERM)
                    _ = await holder.process.end
                }
            }
        }

        @Test("status names a listed host that is down, and doctor a list that is too short for its voters")
        func lostHost() async throws {
            try await withRedisCluster(.init(nodeTimeoutMilliseconds: 60_000)) { cluster in
                let replicas = cluster.servers.suffix(3)
                let url = "redis+cluster://" + replicas.map { "127.0.0.1:\($0.port)" }.joined(separator: ",")
                let five = try await Program(nodes: [url + "?voters=5"])("doctor", "--json", "--timeout", "10s")
                #expect(five.output.contains("all stop after the loss of 2 of the 3 hosts"))

                let program = try await admitted(url + "?voters=3")
                #expect(try await !program("status").output.contains("warning"))
                let lost = try #require(replicas.last)
                await lost.kill()
                let status = try await program("status", "--json")
                #expect(status.status == 0 && status.output.contains("no more may fail: 127.0.0.1:\(lost.port)"), "\(status)")
            }
        }
    }
}
