import Foundation
import RedlockNode
import TestSupport
import Testing

@testable import RedlockCLI

@Suite("Logins from several sources", .takesTurns, .timeLimit(.minutes(2)))
struct LoginPrecedenceTests {
    private static let file = "nodes: [rediss://a]\nuser: locks\npassword-env: FILED"

    /// The nodes for the file of REDLOCK_CONFIG `below` the variables, or that of `--config` `above` them.
    private func nodes(below: String = "{}", _ variables: [String: String], above: String = "{}") throws -> [NodeEndpoint] {
        var settings = Settings()
        try ConfigurationReader(path: "below", environment: ["FILED": "filed"]).read(below, into: &settings)
        try settings.read(environment: variables)
        try ConfigurationReader(path: "above", environment: ["FILED": "filed"]).read(above, into: &settings)
        return try settings.deployment().endpoints
    }

    private func logins(_ nodes: [NodeEndpoint]) -> [String] {
        nodes.map { "\($0.credentials?.user ?? ""):\($0.credentials?.password ?? "")" }
    }

    @Test func `variables override the default file, and lose to that of the option`() throws {
        let both = ["REDLOCK_USER": "other", "REDLOCK_PASSWORD": "new"]
        #expect(try logins(nodes(below: Self.file, ["REDLOCK_PASSWORD": "new"])) == ["locks:new"])
        #expect(try logins(nodes(below: Self.file, ["REDLOCK_USER": "other"])) == ["locks:filed"])
        #expect(try logins(nodes(below: "nodes: [redis://a]\npassword-env: FILED", ["REDLOCK_USER": "other"])) == [":filed"])
        #expect(try logins(nodes(below: Self.file, both)) == ["other:new"])
        #expect(try logins(nodes(both, above: Self.file)) == ["locks:filed"])
        #expect(try logins(nodes(both, above: "nodes: [redis://a]")) == ["other:new"])
    }

    @Test func `a password does not get the user of other nodes`() throws {
        #expect(try logins(nodes(below: Self.file, ["REDLOCK_NODES": "redis://b", "REDLOCK_PASSWORD": "new"])) == [":new"])
        #expect(try logins(nodes(["REDLOCK_USER": "other"], above: "nodes: [redis://a]\npassword-env: FILED")) == [":filed"])
    }

    @Test func `a login for one node wins over those for all`() throws {
        let file = "nodes: ['redis://:url@a', {url: 'redis://b', password-env: FILED}, 'redis://c']"
        #expect(try logins(nodes(below: file, ["REDLOCK_USER": "other", "REDLOCK_PASSWORD": "new"])) == [":url", ":filed", "other:new"])
    }

    @Test func `the order is the same for Sentinels and TLS`() throws {
        let file = "nodes: ['rediss+sentinel://a,b,c/m']\nsentinel: {password-env: FILED}\ntls: {server-name: old, min-version: 1.3}"
        let node = try nodes(below: file, ["REDLOCK_SENTINEL_PASSWORD": "new", "REDLOCK_TLS_SERVER_NAME": "new"])[0]
        #expect(logins([node, node.witnessEndpoints[0]]) == [":", ":new"])
        #expect(node.tls?.serverName == "new" && node.tls?.oldestVersion == .tls13)
    }

    @Test func `the TLS options for one node replace those of its file`() throws {
        let file = "nodes: [{url: 'rediss://a', tls: {min-version: 1.3}}, 'rediss://b']\ntls: {server-name: common}"
        #expect(try nodes(below: file, [:]).map(\.tlsServerName) == ["a", "common"])
    }

    @Test func `a user without a password is a usage error, unless the nodes log in as that user`() async throws {
        var program = Program(nodes: [LoopbackServer.refusing], variables: ["REDLOCK_USER": "locks"])
        for result in [try await program("status"), try await program("run", "x", "-q", "--", "true")] {
            #expect(result.status == 64 && result.errors.contains("REDLOCK_USER is set without REDLOCK_PASSWORD"), "\(result)")
        }
        #expect(try await program("status", "--node", LoopbackServer.refusing.replacing("://", with: "://locks:s3cret@")).status == 69)
        program.variables["REDLOCK_PASSWORD"] = "s3cret"
        #expect(try await program("status").status == 69)
    }

    @Test(arguments: [
        ("{nodes: ['redis://a'], prefix: p}", "redis://a", true), ("{nodes: ['redis://a'], drift: 0.1}", "redis://10.0.0.1", true),
        ("{nodes: ['redis+sentinel://a,b,c/m'], max-ttl: 5s}", "redis+sentinel://c,d,e/m", true),
        ("{nodes: ['redis://a'], max-ttl: 60s}", "redis://a", false), ("{nodes: ['redis://a'], prefix: p}", "redis://b", false),
        ("{nodes: ['redis://a'], prefix: p}", "redis://a:7000", false),
    ])
    func `a replaced file refuses a run only if that loses a setting on the same servers`(file: String, url: String, isRefused: Bool)
        async throws
    {
        try await withTemporaryFolder { folder in
            let path = folder.appending(path: "default.yaml")
            try Data(file.utf8).write(to: path)
            var settings = Settings()
            try settings.setNodes([url], from: "--node")
            let replaced = ReplacedFile(ConfigurationReader(path: path.path, environment: [:]).outline(), in: [:])
            #expect((replaced.error(for: settings) != nil) == isRefused)
            // Another hostname may be an alias.
            #expect((replaced.warning(for: settings, isQuiet: true) != nil) == (isRefused || url == "redis://b"))
        }
    }

    @Test func `a prefix that is lost with the default file is a warning, and refuses a run`() async throws {
        try await withTemporaryFolder { folder in
            let replaced = folder.appending(path: "default.yaml")
            let chosen = folder.appending(path: "chosen.yaml")
            try Data("prefix: 'locks:'\nmax-ttl: 30s\npassword-file: missing".utf8).write(to: replaced)
            try Data("max-ttl: 30s".utf8).write(to: chosen)
            let program = Program(nodes: [LoopbackServer.refusing], variables: ["REDLOCK_CONFIG": replaced.path])
            let lost = try await program("inspect", "x", "--json", "--config", chosen.path)
            let key: String? = lost["locks.0.key"]
            #expect(key == "x" && lost.errors.contains("set prefix in both files"), "\(lost)")
            let quiet = try await program("run", "x", "-nq", "--wait-for-nodes", "0s", "--config", chosen.path, "--", "true")
            #expect(quiet.status == 64 && quiet.errors.contains("set prefix in both files"), "\(quiet)")
            #expect(try await !program("inspect", "x", "--config", chosen.path, "--prefix", "own:").errors.contains("REDLOCK_CONFIG"))
        }
    }
}
