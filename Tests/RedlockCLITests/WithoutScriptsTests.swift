import RedisServers
import RedlockTesting
import TestSupport
import Testing

extension EndToEnd {
    /// The command with the setting `scripts: false` (ChoosingSettings.md#running-without-lua-scripts).
    @Suite("redlock without scripts", .takesTurns, .timeLimit(.minutes(3)))
    struct WithoutScriptsTests {
        private func program(_ nodes: [String]) -> Program {
            Program(nodes: nodes, variables: ["REDLOCK_SCRIPTS": "false", "REDLOCK_QUARANTINE": "false"])
        }

        @Test("run takes a lock where scripts are refused, and says what it needs")
        func run() async throws {
            let fleet = try await TestFleet(nodes: 3)
            await fleet.refuseScripts()
            var program = self.program(fleet.urls)
            // These nodes run in the test process, and are silent while it stalls.
            program.variables["REDLOCK_TIMEOUT"] = "10s"
            let print = "echo \"$REDLOCK_RESOURCE ${REDLOCK_FENCING_TOKEN-none}\""
            let result = try await program("run", "x", "--no-fencing", "--", "sh", "-c", print)
            #expect(result.status == 0 && result.output == "x none\n", "\(result)")
            #expect(await fleet.nodes(holding: "x") == 0)
            let fenced = try await program("run", "x", "--", "true")
            #expect(fenced.status == 64 && fenced.errors.contains("--no-fencing"), "\(fenced)")
            await fleet.take("x")
            #expect(try await program("run", "x", "--no-fencing", "--try", "--", "true").status == 75)
        }

        @Test(
            "watch counts the votes of servers whose ACL forbids scripts",
            .enabled("needs Valkey 8.1 or Redis 8.4; Fixtures/servers/run runs it") { try await RedisServer.supportsConditionalSet() })
        func watch() async throws {
            let result = try await watchServerWithoutScripting()
            #expect(result.output.contains("\"voting\":1"), "\(result)")
        }

        @Test(
            "watch and doctor report a server that lacks SET with IFEQ",
            .enabled("needs a server older than Valkey 8.1 or Redis 8.4") { try await !RedisServer.supportsConditionalSet() })
        func oldServer() async throws {
            let watch = try await watchServerWithoutScripting()
            #expect(watch.output.contains("IFEQ"), "\(watch)")
            let doctor = try await examineServer()
            #expect(doctor.status == 2 && doctor.output.contains("IFEQ"), "\(doctor)")
        }

        @Test(
            "doctor accepts a server that has SET with IFEQ",
            .enabled("needs Valkey 8.1 or Redis 8.4; Fixtures/servers/run runs it") { try await RedisServer.supportsConditionalSet() })
        func doctor() async throws {
            let result = try await examineServer()
            #expect(result.status == 0 && !result.output.contains("IFEQ"), "\(result)")
        }

        @Test(
            "the manual's user can lock, and use the other commands with the rights that doctor asks for",
            .enabled("needs Valkey 8.1 or Redis 8.4; Fixtures/servers/run runs it") { try await RedisServer.supportsConditionalSet() })
        func rights() async throws {
            let line = try MarkdownArticle("ChoosingSettings.md").block("", containing: "user locks").replacing("\n", with: "")
            try await withVotingFleet(1, .init(extra: [line])) { fleet, nodes in
                let program = Program(
                    nodes: [nodes[0].replacing("://", with: "://locks:PASSWORD@")],
                    variables: [
                        "REDLOCK_SCRIPTS": "false", "REDLOCK_FENCING": "false", "REDLOCK_PREFIX": "locks:", "REDLOCK_TIMEOUT": "10s",
                    ])
                let lock = try await program("run", "x", "--pass-nodes", "--", Program.path, "run", "y", "--permits", "3", "--", "true")
                #expect(lock.status == 0, "\(lock)")
                let user = ACLUser(line: line, program: program)
                try await user.followDoctor(on: fleet.servers)
                try await user.expectAllCommandsToWork()
            }
        }

        /// Runs `doctor` on a server that syncs every write. Without that, turning off the quarantine is an error itself.
        private func examineServer() async throws -> Program.Result {
            try await withRedisServer(.init(appendonly: true)) { server in try await program([server.url])("doctor") }
        }

        private func watchServerWithoutScripting() async throws -> Program.Result {
            try await withRedisServer { server in
                try await server.perform("ACL", "SETUSER", "default", "-@scripting")
                return try await program([server.url])("watch", "--json", "--count", "1")
            }
        }
    }
}
