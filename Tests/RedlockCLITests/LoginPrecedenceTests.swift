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

    @Test func `a user without a password is a warning, and no usage error`() async throws {
        var program = Program(nodes: [LoopbackServer.refusing], variables: ["REDLOCK_USER": "locks"])
        let result = try await program("status")
        #expect(result.status == 69 && result.errors.contains("REDLOCK_USER is ignored without REDLOCK_PASSWORD"), "\(result)")
        program.variables["REDLOCK_PASSWORD"] = "s3cret"
        #expect(try await !program("status").errors.contains("ignored"))
    }

    @Test func `a prefix that is lost with the default file stays lost, with a warning`() async throws {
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
            #expect(quiet.status == 75 && !quiet.errors.contains("REDLOCK_CONFIG"), "\(quiet)")
            #expect(try await !program("inspect", "x", "--config", chosen.path, "--prefix", "own:").errors.contains("REDLOCK_CONFIG"))
        }
    }
}
