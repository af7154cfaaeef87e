import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// Runs every subcommand that counts votes against a deployment with each kind of unfit node.
    @Suite("A node that the library refuses", .takesTurns, .timeLimit(.minutes(2)))
    struct StandingTests {
        @Test("has no vote in any subcommand: a duplicate server, a Cluster node, an HTTP server")
        func refused() async throws {
            let web = try LoopbackServer.web()
            defer { web.stop() }
            try await withRedisServer(.init(extra: ["cluster-enabled yes"])) { cluster in
                try await withRedisFleet(2) { fleet in
                    for server in fleet.servers { try await server.perform("SET", "x", "3fa94c01d2e84b7c", "PX", "600000") }
                    // With the second name counted, three of five would hold it.
                    let nodes = fleet.urls + ["redis://localhost:\(fleet[0].port)", cluster.url, "redis://127.0.0.1:\(web.port)"]
                    let program = Program(trusting: nodes)
                    let states = ["votes", "votes", "unfit", "unfit", "unfit"]

                    let status = try await program("status", "--json")
                    #expect(status.status == 69 && status["nodes.state"] == states, "\(status)")
                    let text = try await program("status").output
                    #expect(text.contains("no vote: is the same server as") && text.contains("Cluster"), "\(text)")
                    #expect(text.contains("no lock can be acquired"))

                    let list = try await program("list", "--json")
                    #expect(list.status == 69 && list["locks.verdict"] == ["unknown"] && list["nodes.state"] == states, "\(list)")
                    #expect(list.errors.split(separator: "\n").count { $0.contains("no vote:") } == 3, "\(list)")
                    let inspect = try await program("inspect", "x", "--json")
                    #expect(inspect["locks.verdict"] == ["unknown"], "\(inspect)")
                    let watch = try await program("watch", "--json", "--count", "1").output.split(separator: "\n")
                    #expect(watch.count { $0.contains("\"event\":\"unfit\"") } == 3, "\(watch)")
                    #expect(watch.last?.contains("\"voting\":2") == true, "\(watch)")

                    let run = try await program("run", "y", "--try", "--wait-for-nodes", "0s", "--", "true")
                    #expect(run.status == 75, "\(run)")
                    let release = try await program("release", "x", "--token", "3fa94c01d2e84b7c", "--json")
                    #expect(release.status == 69 && release["verdict"] == "unknown", "\(release)")
                    for server in fleet.servers { #expect(try await server.cli("EXISTS", "x") == "0") }
                }
            }
        }

        @Test("a lock on a server with two names is released once")
        func releasedOnce() async throws {
            try await withRedisFleet(2) { fleet in
                for server in fleet.servers { try await server.perform("SET", "x", "3fa94c01d2e84b7c", "PX", "600000") }
                let program = Program(nodes: [fleet.urls[0], "redis://localhost:\(fleet[0].port)", fleet.urls[1]])
                let release = try await program("release", "x", "--token", "3fa94c01d2e84b7c", "--json")
                #expect(release.status == 0 && release["verdict"] == "released", "\(release)")
                #expect(release["nodes.outcome"] == ["released", "unfit", "released"], "\(release)")
            }
        }
    }
}
