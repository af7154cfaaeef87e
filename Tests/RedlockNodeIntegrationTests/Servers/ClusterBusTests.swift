import Foundation
import TestSupport
import Testing

@testable import RedisServers

/// Redis 8.12 starts a Cluster node without TLS only with `cluster-bus-port-protected-mode no`, which other servers reject.
///
/// A stand-in applies these rules in front of the installed server.
@Suite(.takesTurns, .timeLimit(.minutes(5))) struct ClusterBusTests {
    struct Server: Sendable, CustomTestStringConvertible {
        let banner: String
        let needsSetting: Bool

        var testDescription: String { banner }
    }

    private static let servers = [
        Server(banner: "Redis server v=8.12.0", needsSetting: true), Server(banner: "Redis server v=10.0.1", needsSetting: true),
        Server(banner: "Redis server v=8.8.0", needsSetting: false), Server(banner: "Valkey server v=9.1.0", needsSetting: false),
    ]

    /// Writes a `redis-server` that passes for `server`, and returns its path.
    private func standIn(for server: Server, in folder: TemporaryDirectory) throws -> String {
        let real = try Program("redis-server").path
        let script = """
            #!/bin/sh
            [ "$1" != --version ] || { echo '\(server.banner) sha=00000000:0'; exit; }
            [ "$(grep -c '^cluster-bus-port-protected-mode no' "$1")" = \(server.needsSetting ? 1 : 0) ] || { echo 'FATAL CONFIG FILE ERROR' >&2; exit 1; }
            grep -v '^cluster-bus-port-protected-mode' "$1" >"$1.real"
            case $('\(real)' --version) in Redis*v=8.1[1-9].*) echo 'cluster-bus-port-protected-mode no' >>"$1.real" ;; esac
            exec '\(real)' "$1.real"
            """
        try folder.save(script, as: "redis-server")
        let path = folder.file("redis-server")
        try FileManager.default.setAttributes([.posixPermissions: 0o700], ofItemAtPath: path)
        return path
    }

    @Test(arguments: servers) func `a Cluster node starts and restarts, with its bus on loopback`(server: Server) async throws {
        let folder = try TemporaryDirectory()
        defer { folder.delete() }
        try await withRedisServer(.init(extra: ["cluster-enabled yes"], program: try standIn(for: server, in: folder))) { node in
            try await node.restart()
            #expect(try await node.cli("INFO", "cluster").contains("cluster_enabled:1"))
            #expect(try await node.cli("CONFIG", "GET", "bind") == "bind\n127.0.0.1")
        }
    }

    @Test(.long, arguments: LongChecks.isNightly ? servers : [servers[0]])
    func `cluster.sh starts a Cluster`(server: Server) async throws {
        let folder = try TemporaryDirectory()
        defer { folder.delete() }
        _ = try standIn(for: server, in: folder)
        let port = try ClusterScriptTests().freePorts(6, from: 5_500...6_200)
        func run(_ arguments: String...) async throws -> String {
            let script = [Repository.root.appending(path: "cluster.sh").path, "--dir", folder.file("state")]
            return try await Program("bash").run(
                script + arguments, variables: ["PATH": "\(folder.path):\(Program.searchPath)"], seconds: 120)
        }
        try await ending(with: { _ = try? await run("down") }) {
            let output = try await run("up", "--cluster", "--port", "\(port)")
            #expect(output.contains("up: a Redis Cluster of 6"))
        }
    }
}
