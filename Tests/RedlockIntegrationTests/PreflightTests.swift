import Foundation
import RedisServers
import Redlock
import TestSupport
import Testing

/// Servers that cannot be nodes are not asked, and the error says why.
@Suite(.takesTurns, .timeLimit(.minutes(2))) struct PreflightTests {
    /// The reasons the nodes give when too few of them are fit for a quorum.
    private func reasons(_ urls: [String]) async throws -> [String?] {
        try await withRedlock(urls) { redlock in
            let error = await #expect(throws: RedlockError.self) { try await redlock.tryAcquire("r", ttl: .seconds(5), options: .manual) }
            #expect(error?.code == .unreachable)
            return error?.nodes.map(\.reason) ?? []
        }
    }

    @Test func `one server under several names votes once`() async throws {
        try await withRedisServer { server in
            let reasons = try await reasons([server.url, "redis://localhost:\(server.port)", "redis://[::ffff:127.0.0.1]:\(server.port)"])
            #expect(reasons[0] == nil)
            #expect(reasons.count { $0?.contains("is the same server as redis://") == true } == 2)
            #expect(try await server.cli("EXISTS", "r") == "0")
        }
    }

    @Test func `a second name counts once the first belongs to another server`() async throws {
        try await withRedisFleet(3) { fleet in
            let name = FileManager.default.temporaryDirectory.appending(path: "redlock-\(UUID().uuidString)").path
            try FileManager.default.createSymbolicLink(atPath: name, withDestinationPath: fleet[0].unixSocketPath)
            defer { try? FileManager.default.removeItem(atPath: name) }
            try await withRedlock(["redis+unix://\(name)", fleet.urls[0], fleet.urls[1]]) { redlock in
                await (try await redlock.acquire("r", ttl: .seconds(10), options: .manual)).release()
                try FileManager.default.removeItem(atPath: name)
                try FileManager.default.createSymbolicLink(atPath: name, withDestinationPath: fleet[2].unixSocketPath)
                // Redis and Valkey write the address of a Unix socket differently, but both give its clients the flag U.
                for client in try await fleet[0].cli("CLIENT", "LIST").matches(of: /(?m)^id=(\d+) .* flags=\w*U/) {
                    try await fleet[0].perform("CLIENT", "KILL", "ID", String(client.1))
                }
                try await eventually("all three servers are asked") {
                    let lease = try await redlock.acquire("r", ttl: .seconds(10), options: .manual)
                    let holders = try await fleet.holders(of: "r")
                    await lease.release()
                    return holders == 3
                }
            }
        }
    }

    @Test func `a replica is refused`() async throws {
        // A primary waits some seconds for more replicas before it begins to synchronize.
        try await withRedisFleet(2) { fleet in
            try await fleet[1].perform("REPLICAOF", "127.0.0.1", "\(fleet[0].port)")
            try await eventually("replicates", every: .milliseconds(100)) {
                try await fleet[1].cli("INFO", "replication").contains("master_link_status:up")
            }
            let reasons = try await reasons(fleet.urls)
            #expect(reasons[0] == nil && reasons[1]?.contains("replica") == true)
        }
    }

    @Test func `a node of a Cluster is refused unless it serves every slot itself`() async throws {
        try await withRedisFleet(3, RedisServer.Options(extra: ["cluster-enabled yes"])) { fleet in
            try await fleet.servers[1].perform("CLUSTER", "ADDSLOTSRANGE", "0", "8191")
            try await fleet.servers[2].perform("CLUSTER", "ADDSLOTSRANGE", "0", "16383")
            try await eventually("the Cluster of one node is up", every: .milliseconds(100)) {
                try await fleet.servers[2].cli("CLUSTER", "INFO").contains("cluster_state:ok")
            }
            let reasons = try await reasons(fleet.urls)
            #expect(reasons[0]?.contains("serves 0 of 16384 slots") == true, "\(reasons)")
            #expect(reasons[1]?.contains("serves 8192 of 16384 slots") == true, "\(reasons)")
            #expect(reasons[2]?.contains("slots") != true, "\(reasons)")
            // Such a server is an ordinary node, as long as a lock's key and its fencing counter are in one slot.
            try await withRedlock([fleet.urls[2]]) { redlock in
                let plain = try await redlock.acquire("r", ttl: .seconds(10), options: LeaseOptions(extendsItself: false, fencing: false))
                await plain.release()
                let fenced = try await redlock.acquire("{r}", ttl: .seconds(10), options: .manual)
                await fenced.release()
                let error = await #expect(throws: RedlockError.self) {
                    try await redlock.tryAcquire("r", ttl: .seconds(10), options: .manual)
                }
                #expect(error?.nodes.first?.reason?.contains("CROSSSLOT") == true, "\(error.debugDescription)")
            }
        }
    }
}
