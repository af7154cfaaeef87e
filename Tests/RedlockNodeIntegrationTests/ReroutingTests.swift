import Foundation
import RedisServers
import RedlockCore
import RedlockNode
import TestSupport
import Testing

/// A plain URL that moves to another server, while the previous one keeps its connections (C27).
@Suite(.takesTurns, .timeLimit(.minutes(2))) struct ReroutingTests {
    /// Points the symbolic link `path` to the socket of `server`.
    private func route(_ path: String, to server: RedisServer) throws {
        try FileManager.default.createSymbolicLink(atPath: path + "~", withDestinationPath: server.unixSocketPath)
        try #require(rename(path + "~", path) == 0)
    }

    @Test(arguments: [true, false]) func `a client leaves a server with replicas, and its lease gets no vote`(isReplicaLate: Bool)
        async throws
    {
        try await withRedisFleet(2, .init(extra: ["repl-diskless-sync-delay 0"])) { fleet in
            func attachReplica() async throws {
                try await fleet[1].replicate(fleet[0])
                try await fleet[1].waitUntilSynced(with: fleet[0])
            }
            if !isReplicaLate { try await attachReplica() }
            let path = fleet[0].directoryPath + "/a"
            try route(path, to: fleet[0])
            var options = NodeClientOptions.test
            options.isOnlyNode = true
            try await withNode("redis+unix://\(path)", options: options) { node in
                try await node.waitUntilUp()
                if isReplicaLate { try await attachReplica() }
                let token = LockToken.random()
                #expect(try await node.ask(.acquire("k", token)) == .granted())
                // The first request may still rely on the handshake's proof of the role.
                try await node.onLoop { $0.verify() }

                try await fleet[1].wipe()
                try route(path, to: fleet[1])
                let runID = try await ServerInfo(fleet[1].cli("INFO", "server"))["run_id"]
                try await eventually("the client has moved") { try await node.onLoop { $0.identity?.runID } == runID }
                // After a mere restart, the only node would restore the key and keep the lease.
                #expect(try await node.ask(.extend("k", token)) == .refused)
                #expect(try await node.ask(.acquire("other", .random())) == .ignored)
                #expect(try await node.fault?.detail.contains("routes to another server") == true)
            }
        }
    }

    @Test func `a backup replica stops no lock, and a server without replicas is not looked up`() async throws {
        try await withRedisFleet(2, .init(extra: ["repl-diskless-sync-delay 0"])) { fleet in
            var options = NodeClientOptions.test
            options.longestLock = .seconds(1)
            try await withServerAndNode(options: options) { single, _ in
                try await fleet[1].replicate(fleet[0])
                try await fleet[1].waitUntilSynced(with: fleet[0])
                try await withNode(fleet[0].url, options: options) { node in
                    try await node.waitUntilUp()
                    let before = try await connections(of: fleet[0])
                    try await eventually("lookups") { try await connections(of: fleet[0]) >= before + 3 }
                    #expect(try await node.ask(.acquire("k", .random())) == .granted())
                    #expect(node.changes == [true])
                }
                #expect(try await connections(of: single) == 1)
            }
        }
    }

    /// How many connections clients have made to `server`. Each sets its name, which Redis 6 counts as a call of `CLIENT`.
    private func connections(of server: RedisServer) async throws -> Int {
        let info = try await ServerInfo(server.cli("INFO", "commandstats"))
        let line = info["cmdstat_client|setname"] ?? info["cmdstat_client"] ?? ""
        return Int(line.trimmingPrefix("calls=").prefix(while: \.isNumber)) ?? 0
    }
}
