import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// The advice for moving a slot, on a Valkey Cluster whose application has keys outside database 0.
    @Suite(.takesTurns, .long, .timeLimit(.minutes(10))) struct ValkeyReshardTests {
        /// The folder of the installed server, if that is Valkey 9 or later.
        private static func valkeyFolder() async throws -> String? {
            try await withRedisServer { server in
                let info = try await server.cli("INFO", "server")
                guard let major = info.firstMatch(of: /valkey_version:(\d+)/).flatMap({ Int($0.1) }), major >= 9 else { return nil }
                let pid = try #require(server.pid)
                return URL(filePath: "/proc/\(pid)/exe").resolvingSymlinksInPath().deletingLastPathComponent().path
            }
        }

        @Test(.enabled("needs Valkey 9, as in Fixtures/servers/run") { try await valkeyFolder() != nil })
        func `doctor and the runbook name the tool that keeps every database`() async throws {
            try PrintedSteps("Reshard a Cluster").read("On Valkey, use `valkey-cli` instead of `redis-cli`")
            let folder = try #require(try await Self.valkeyFolder())
            try await withRedisCluster(.init(servers: .init(extra: ["cluster-databases 2"]), nodeTimeoutMilliseconds: 10_000)) { cluster in
                let redlock = Program(nodes: [cluster.url + "?voters=5"])
                // Five voters on three shards: the first two share one.
                let slot = try await cluster.slot(ofKey: "{voter2-709}")
                let source = try await cluster.owner(ofSlot: slot)
                let target = try #require(cluster.servers.prefix(3).first { $0.port != source.port })
                func inDatabase1(_ command: String, on server: RedisServer) async throws -> String {
                    try await redlock.shell("\(folder)/valkey-cli -p \(server.port) -n 1 \(command)").output
                }
                try #require(try await inDatabase1("SET {voter2-709}customer paid", on: source) == "OK\n")

                let advice = try await redlock("doctor", "--json").output
                let fix = try #require(advice.firstMatch(of: /`([a-z]+-cli --cluster fix) HOST:PORT`/)).1
                #expect(fix.hasPrefix("valkey-cli"))
                try await target.perform("CLUSTER", "SETSLOT", "\(slot)", "IMPORTING", source.cli("CLUSTER", "MYID"))
                try await source.perform("CLUSTER", "SETSLOT", "\(slot)", "MIGRATING", target.cli("CLUSTER", "MYID"))
                try await patiently("the slot has moved") {
                    try await redlock.shell("\(folder)/\(fix) 127.0.0.1:\(source.port)").status == 0
                }
                #expect(try await inDatabase1("GET {voter2-709}customer", on: target) == "paid\n")
            }
        }
    }
}
