import Foundation
import RedisServers
import TestSupport
import Testing

@testable import RedlockCLI

@Suite("The options of an outer run", .takesTurns, .timeLimit(.minutes(3)))
struct OuterRunTests {
    /// Scripts find the command in `$R`, and two servers in `$A` and `$B`. `b.yaml` lists B, and `./keys URL` shows a server's lock `x`.
    private func expect(_ scripts: [(script: String, output: String)]) async throws {
        try await withVotingFleet(2) { _, urls in
            try await withTemporaryFolder { folder in
                let program = Program(nodes: [urls[0]], variables: ["R": Program.path, "A": urls[0], "B": urls[1], "D": folder.path])
                let files = #"echo "nodes: ['$B']" >b.yaml; echo 'redis-cli -u $1 keys "*x" | grep -v redlock' >keys; chmod +x keys"#
                for (script, output) in scripts {
                    let result = try await program.shell("cd \"$D\"; \(files); \(script)")
                    #expect(result.output == output + "\n", "\(script): \(result)")
                }
            }
        }
    }

    private static let outer = "$R run deploy --prefix ops:"

    @Test func `an inner run on other servers locks what a direct call locks`() async throws {
        let inners = ["$R run x --config b.yaml", "$R run x --node $B", "env REDLOCK_NODES=$B $R run x"]
        var scripts = inners.flatMap { inner in ["", "--pass-nodes"].map { ("\(Self.outer) \($0) -- \(inner) -- ./keys $B", "x") } }
        scripts.append(("REDLOCK_PREFIX=host: \(Self.outer) --pass-nodes -- \(inners[0]) -- ./keys $B", "host:x"))
        scripts.append(("REDLOCK_PREFIX=host: \(Self.outer) -- \(inners[0]) -- true; echo $?", "64"))
        scripts.append(("\(Self.outer) --pass-nodes -- $R run x --node $A --node $B -- true; echo $?", "64"))
        try await expect(scripts)
    }

    @Test func `they reach inner runs at any depth, and no other program`() async throws {
        let passing = "REDLOCK_PREFIX=host: \(Self.outer) --pass-nodes"
        try await expect([
            ("\(passing) --config b.yaml -- sh -c 'echo $REDLOCK_PREFIX ${REDLOCK_CONFIG-none} ${REDLOCK_NODES#$A}'", "host: none"),
            ("\(passing) --config b.yaml -- $R run y --pass-nodes -- $R run x -- ./keys $B", "ops:x"),
            ("\(passing) -- $R run y --node $B --pass-nodes -- $R run x -- ./keys $B", "host:x"),
            ("\(passing) -- env REDLOCK_PREFIX=own: $R run x -- ./keys $A", "own:x"),
        ])
    }

    @Test func `a run without --pass-nodes hides the passwords that it has inherited`() async throws {
        let user = "redis-cli -u $B acl setuser u on '>s3cret' '~*' '&*' +@all >/dev/null"
        let outer = "\(user); \(Self.outer) --node redis://u:s3cret@${B#redis://} --pass-nodes"
        try await expect([("\(outer) -- $R run y -- sh -c 'env | grep -c s3cret'", "0")])
    }

    @Test(arguments: [("", "--node $A"), ("--pass-nodes", "")])
    func `a daemon ignores them after the run has ended`(option: String, nodes: String) async throws {
        let daemon = "$R run x \(nodes) -- ./keys $A"
        try await expect([("\(Self.outer) \(option) -- sh -c 'export -p >saved'; . ./saved; \(daemon)", "x")])
    }

    @Test func `the prefix of the host's file is not lost, whatever the outer run's servers`() async throws {
        let files = #"echo "{nodes: ['$A'], prefix: host}" >host.yaml; echo "nodes: ['$A']" >own.yaml"#
        let outer = "\(files); env -u REDLOCK_NODES REDLOCK_CONFIG=host.yaml $R run deploy"
        let inner = "$R run x --config own.yaml -- true; echo $?"
        try await expect([
            ("\(outer) --node $B -- \(inner)", "64"), ("\(outer) -- sh -c 'export -p >saved'; . ./saved; \(inner)", "64"),
            ("\(outer) --pass-nodes -- $R run x --config b.yaml -- ./keys $B", "x"),
        ])
    }

    @Test func `a run's state is known only where its pid means the same`() {
        #expect(RunProcess().readState() == .running)
        #expect(RunProcess(start: 1).readState() == .ended)
        #expect(RunProcess(scope: "another container").readState() == .unknown)
    }

    @Test func `a command that cannot see the run refuses to choose between two locks`() throws {
        func passed(_ options: [String: String?], to environment: [String: String]) throws -> [String: String] {
            try OuterRun(process: RunProcess(), servers: [], options: options, found: environment)
                .passingOptions(to: environment, state: .unknown)
        }
        let nodes = ["REDLOCK_NODES": "redis://a"]
        #expect(throws: (any Error).self) { try passed(["REDLOCK_PREFIX": "ops:"], to: nodes) }
        #expect(try passed(["REDLOCK_TIMEOUT": "1s"], to: nodes)["REDLOCK_TIMEOUT"] == "1s")
        #expect(try passed(["REDLOCK_NODES": "redis://a"], to: [:]) == nodes)
    }
}
