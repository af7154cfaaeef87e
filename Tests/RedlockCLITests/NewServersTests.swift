import Foundation
import RedisServers
import TestSupport
import Testing
import Yams

extension EndToEnd {
    /// Tests the Compose file for development, which DeployingNodes.md describes.
    @Suite(.takesTurns, .timeLimit(.minutes(2))) struct NewServersTests {
        private struct Compose: Decodable {
            struct Services: Decodable {
                let lock1, lock2, lock3: Node
                let admit: Container
            }
            struct Node: Decodable { let ports: [String] }
            /// A container whose script is the last argument of its command.
            struct Container: Decodable { let command: [String] }
            let services: Services
        }

        /// Runs a script with a `redis-cli` wrapper that maps the host names of the Compose file to the test servers.
        private func run(_ script: String, _ fleet: RedisFleet, in directory: URL) async throws -> Program.Result {
            let ports = zip(["lock1", "lock2", "lock3"], fleet.servers).map { "\($0)) port=\($1.port);;" }.joined(separator: " ")
            let client = directory.appending(path: "redis-cli")
            try "#!/bin/sh\ncase $2 in \(ports) esac\nshift 2\nexec /usr/bin/env PATH=\"$REAL_PATH\" redis-cli -p \"$port\" \"$@\"\n"
                .write(to: client, atomically: true, encoding: .utf8)
            try FileManager.default.setAttributes([.posixPermissions: 0o700], ofItemAtPath: client.path)
            let path = Program.systemPath
            let program = Program(variables: ["PATH": "\(directory.path):\(path)", "REAL_PATH": path])
            return try await program.start(["-ec", script], "/bin/sh").end
        }

        @Test func `the manual's line for CI is named in the error, and lets a fresh server grant locks`() async throws {
            let line = try #require(MarkdownArticle("Pauses.md").blocks("sh", below: "Throwaway servers").last)
            try await withRedisServer { server in
                let program = Program(nodes: [server.url])
                let refused = try await program("run", "x", "--try", "--wait-for-nodes", "0s", "--", "true")
                let query = try #require(refused.errors.firstMatch(of: /never in production\), add (\S+)/), "\(refused)").1
                #expect(refused.status == 75 && line.contains(query))
                let export = line.replacing("redis://127.0.0.1:6379", with: server.url)
                let end = try await program.shell("\(export)\n'\(Program.path)' run x --wait 20s -- true")
                #expect(end.status == 0 && end.errors.split(separator: "\n").count == 1 && end.errors.contains("throwaway"), "\(end)")
            }
        }

        @Test func `a throwaway server in a file votes, and doctor warns of it`() async throws {
            try await withRedisServer { server in
                try await withTemporaryFolder { folder in
                    let file = folder.appending(path: "redlock.yaml")
                    try "nodes:\n  - \(server.url)?throwaway=true\n".write(to: file, atomically: true, encoding: .utf8)
                    let program = Program(variables: ["REDLOCK_CONFIG": file.path])
                    #expect(try await program("status").status == 0)
                    let doctor = try await program("doctor")
                    #expect(doctor.output.contains(/warning +persistence +is a throwaway server/), "\(doctor)")
                    #expect(doctor.output.contains(/ok +quorum/) && doctor.output.contains(/ok +uptime/), "\(doctor)")
                }
            }
        }

        @Test func `the Compose service admits new servers, retries after a failure, and never admits a restarted server`() async throws {
            let text = try Repository.text("Fixtures/deploy/development.yaml")
            let services = try YAMLDecoder().decode(Compose.self, from: text).services
            for node in [services.lock1, services.lock2, services.lock3] {
                #expect(node.ports.allSatisfy { $0.hasPrefix("127.0.0.1:") }, "\(node)")
            }
            try await withTemporaryFolder { folder in
                let script = try #require(services.admit.command.last).replacing("$$", with: "$").replacing("/admitted", with: folder.path)
                try await withRedisFleet(3) { fleet in
                    try await fleet[1].perform("ACL", "SETUSER", "default", "-eval")
                    #expect(try await run(script, fleet, in: folder).status != 0)
                    try await fleet[1].perform("ACL", "SETUSER", "default", "+eval")
                    #expect(try await run(script, fleet, in: folder).status == 0)
                    #expect(try await Program(nodes: fleet.urls)("run", "x", "--try", "--", "true").status == 0)
                    for server in fleet.servers { try await server.restart() }
                    #expect(try await run(script, fleet, in: folder).status == 0)
                    #expect(try await Program(nodes: fleet.urls)("status").output.contains("3 of 3 nodes respond, 0 vote"))
                }
            }
        }
    }
}
