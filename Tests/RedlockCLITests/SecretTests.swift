import Foundation
import RedisServers
import Redlock
import RedlockCore
import TestSupport
import Testing

@testable import RedlockCLI

extension EndToEnd {
    /// Puts a marked secret into every setting, as a slip in a template would.
    @Suite("No output has a secret", .takesTurns, .timeLimit(.minutes(5)))
    struct SecretTests {
        /// Also a valid name of a variable, a file, a host and a user.
        private static let secret = "Zq7Marked"

        /// One way to start `redlock`. In each text, `%` stands for the secret.
        private struct Slip {
            var arguments: [String] = []
            var variables: [String: String] = [:]
            var file: String?
        }

        /// A valid prefix and a valid holder name are public, so those two get a value that is rejected.
        private static func value(of setting: Setting) -> String { setting.isText ? "%\t%" : "%" }

        /// Each slip has the other settings that it needs, so that the secret gets as far as it can.
        private static func slips(port: Int, files: Certificate) -> [Slip] {
            let tls = ["ca": files.authorityPath, "cert": files.certificatePath, "key": files.keyPath]
            let server = "rediss://localhost:\(port)"
            var slips: [Slip] = []
            for setting in Setting.all {
                slips.append(Slip(variables: ["nodes": server, setting.name: value(of: setting)]))
                slips.append(Slip(file: "\(setting.name): '\(value(of: setting))'"))
            }
            for (scope, url) in [("", server + "?db=0"), (Setting.sentinelScope, "rediss+sentinel://localhost:\(port)/m?failover=1s")] {
                func file(_ pairs: String) -> Slip {
                    Slip(file: "nodes: ['\(url)']\n" + (scope.isEmpty ? pairs : "sentinel: {\(pairs.replacing("\n", with: ", "))}"))
                }
                func tlsPairs(_ values: [String: String]) -> String { "tls: {\(values.map { "\($0): '\($1)'" }.joined(separator: ", "))}" }
                var variables = ["nodes": url, scope + "password": "%"]
                for (name, path) in tls { variables["\(scope)tls.\(name)"] = path }
                for key in Settings.accessKeys where key.hasPrefix(Setting.sentinelScope) != scope.isEmpty {
                    slips.append(Slip(variables: variables.merging([key: "%"]) { $1 }))
                }
                slips += Setting.tlsNames.map { file(tlsPairs(tls.merging([$0: "%"]) { $1 })) }
                slips += ["password: %", "password-env: %", "password-file: %", "%: a", "tls: %"].map(file)
                slips.append(file("user: %\npassword-env: PATH\n\(tlsPairs(tls))"))
            }
            slips += ["%", "nodes: [%]", "nodes: [{url: redis://:a,%@b}]", "%: a\n%: b", "a: \"%", "a: *%"].map { Slip(file: $0) }
            slips += ["nodes", "config"].map { Slip(variables: [$0: "%"]) }
            let parameters = ["ca", "servername", "tls", "db", "failover", "voters", "accept", "throwaway", "insecure", "password"]
            slips += (parameters.map { "\($0)=%" } + ["cert=%&key=%", "ca=\(files.authorityPath)&servername=%.a"]).map {
                Slip(arguments: ["status", "--node", "\(server)?\($0)"])
            }
            slips += ["--node", "--config", "--max-ttl", "--failover", "--timeout", "--password", "-a"].map {
                Slip(arguments: ["status", $0, "%"])
            }
            let lines = ["redis://:%@a status", "-p% status", "run a --ttl % -- true", "jobs --import redis://:%@a", "release a --token %"]
            return slips + lines.map { Slip(arguments: $0.components(separatedBy: " "), variables: ["nodes": server]) }
        }

        @Test func `in any setting of the file, the environment and the options`() async throws {
            let authority = try await CertificateAuthority()
            let files = try await authority.certificate(hosts: ["localhost"])
            let commands = [["status"], ["doctor", "--json"], ["run", "a", "--try", "--wait-for-nodes", "0.1", "--", "true"]]
            func marked(_ text: String) -> String { text.replacingBytes(of: "%", with: Self.secret) }
            try await withRedisServer(.init(password: "another", tls: files)) { server in
                try await withTemporaryFolder { folder in
                    for (index, slip) in Self.slips(port: server.port, files: files).enumerated() {
                        var program = Program()
                        for (key, text) in slip.variables { program.variables[Setting.variable(key)] = marked(text) }
                        if let text = slip.file {
                            let file = folder.appending(path: "redlock.yaml")
                            try Data(marked(text).utf8).write(to: file)
                            program.variables["REDLOCK_CONFIG"] = file.path
                        }
                        let result = try await program.start(slip.arguments.isEmpty ? commands[index % 3] : slip.arguments.map(marked)).end
                        // Tables wrap long words, and host names are in lower case.
                        let output = (result.output + result.errors).lowercased().filter { !$0.isWhitespace }
                        #expect(
                            [2, 64, 69, 75].contains(result.status) && !output.contains(Self.secret.lowercased()), "\(slip): \(result)")
                    }
                }
            }
            withExtendedLifetime(authority) {}
        }

        @Test(arguments: ["PGPASSWORD=\(secret)", "PGPASSWORD=a/\(secret)", "PGPASSWORD=\(secret) psql"])
        func `in a variable assignment before the command`(assignment: String) async throws {
            let result = try await Program(nodes: [LoopbackServer.refusing])("run", "x", "--", assignment, "true")
            #expect(result.status == 127 && result.errors.contains("assignment") && !result.errors.contains(Self.secret), "\(result)")
        }

        @Test func `in the process list, even of an outer run`() async throws {
            try await withRedisServer(.init(password: Self.secret)) { server in
                let inner = [Program.path, "run", "b", "--no-quarantine", "--node=\(server.url)", "--", "sh", "-c"]
                // A command's parent is its guard, whose parent is `redlock`.
                let ancestors = "p=$PPID; for _ in 1 2 3 4; do ps -ww -o args= -p $p; p=$(ps -o ppid= -p $p | tr -d ' '); done"
                let outer = ["run", "a", "--no-quarantine", "--node", server.url, "--"]
                let result = try await Program().start(outer + inner + [ancestors]).end
                #expect(result.status == 0 && result.output.ranges(of: "redis://x").count == 3, "\(result)")
                #expect(!result.output.contains(Self.secret), "\(result)")
            }
        }
    }
}
