import Foundation
import RedisServers
import TestSupport
import Testing
import Yams

extension EndToEnd {
    /// Tests the configuration files and commands that DeployingNodes.md offers for copying.
    @Suite(.takesTurns) struct DeployingNodesTests {
        private let article = try? MarkdownArticle("DeployingNodes.md")

        @Test func `redlock doctor finds nothing wrong with servers that run with redis.conf`() async throws {
            let lines = try #require(article?.blocks("").first).split(separator: "\n").map(String.init)
            #expect(lines.count == 7)
            try await withVotingFleet(3, .init(extra: lines), login: "locks:PASSWORD@") { _, nodes in
                let result = try await Program(nodes: nodes)("doctor", "--strict", "--timeout", "10s")
                #expect(result.status == 0, "\(result.output)\(result.errors)")
            }
        }

        @Test func `the command against eviction changes the policy`() async throws {
            let command = try #require(article).code(containing: "CONFIG SET maxmemory").components(separatedBy: " ")
            try await withRedisServer(.init(extra: ["maxmemory-policy volatile-lru"])) { server in
                try await server.perform(command)
                let memory = try await server.cli("INFO", "memory")
                #expect(memory.contains("maxmemory_policy:noeviction"))
            }
        }

        @Test func `the server in Compose reads the file that is mounted`() throws {
            struct Compose: Decodable {
                struct Service: Decodable {
                    let image, restart: String
                    let command, volumes, ports: [String]
                }
                let services: [String: Service]
                let volumes: [String: [String: String]]
            }
            let compose = try YAMLDecoder().decode(Compose.self, from: #require(article?.blocks("yaml").first))
            let node = try #require(compose.services["redlock"])
            #expect(node.volumes == [".:/etc/redlock:ro", "data:/data"])
            #expect(node.command.last?.hasSuffix("redis-server /etc/redlock/redis.conf\n") == true)
            #expect(compose.volumes["data"] != nil)
            #expect(node.ports == ["10.0.0.1:6379:6379"])
        }

        @Test(arguments: [false, true])
        func `clients connect with the certificates that the commands make`(needsClientCertificate: Bool) async throws {
            let article = try #require(article)
            try await withTemporaryFolder { folder in
                let script = try #require(article.blocks("sh", below: "TLS").first).replacing("lock1.internal", with: "localhost")
                // OpenSSL 1.1.1 writes no key identifiers, so a certificate with its authority's subject looks self-signed.
                #expect(Set(script.matches(of: /CN=\S+/).map(\.output)).count == 2)
                let forClient = script.split(separator: "\n").suffix(3).joined(separator: "\n").replacing("tls.", with: "client.")
                let made = try await Program().shell("set -e; cd \(folder.path)\n\(script)\n\(forClient)")
                #expect(made.status == 0, "\(made)")
                let port = try await withRedisServer { $0.port }
                let lines = try #require(article.blocks("", below: "TLS").first).replacing("/etc/redlock", with: folder.path)
                    .replacing("6379", with: "\(port)").split(separator: "\n").map(String.init)
                let login = needsClientCertificate ? "&cert=\(folder.path)/client.crt&key=\(folder.path)/client.key" : ""
                let url = "rediss://localhost:\(port)?ca=\(folder.path)/ca.pem\(login)"
                try await withRedisServer(.init(extra: needsClientCertificate ? Array(lines.dropLast()) : lines)) { _ in
                    let status = try await Program(trusting: [url])("status", "--timeout", "20s")
                    #expect(status.status == 0, "\(status)")
                }
            }
        }

        @Test(arguments: ["Sources/Redlock/Redlock.docc/DeployingNodes.md", "Fixtures/deploy/kubernetes.yaml"])
        func `a container starts Redis only when the clock of its machine is synchronised`(file: String) async throws {
            let text = try Repository.text(file)
            let loop = try #require(text.firstMatch(of: /until adjtimex.*done/)).output
            try await withTemporaryFolder { folder in
                // The fake adjtimex first fails, then reports an unsynchronised clock, and finally a synchronised one.
                let commands = [
                    "sleep": "exit 0",
                    "adjtimex":
                        "echo >>\(folder.path)/n; case $(grep -c '' \(folder.path)/n) in 1) exit 1;; 2) echo 'status: 64 (UNSYNC)';; "
                        + "*) echo 'status: 8193 (PLL | NANO)';; esac",
                ]
                for (name, script) in commands {
                    let file = folder.appending(path: name)
                    try "#!/bin/sh\n\(script)\n".write(to: file, atomically: true, encoding: .utf8)
                    try FileManager.default.setAttributes([.posixPermissions: 0o700], ofItemAtPath: file.path)
                }
                let waited = try await Program().shell("PATH=\(folder.path):$PATH\n\(loop)")
                #expect(waited.status == 0 && waited.output == "the clock is not set yet\nthe clock is not set yet\n", "\(waited)")
            }
        }

        @Test func `Kubernetes runs an odd number of nodes, and evicts one only while the others vote`() throws {
            struct Manifest: Decodable {
                struct Spec: Decodable {
                    struct Template: Decodable {
                        struct Pod: Decodable {
                            struct Container: Decodable {
                                struct Probe: Decodable { let initialDelaySeconds: Int }
                                let readinessProbe: Probe
                                let command, args: [String]?
                                let volumeMounts: [[String: String]]
                            }
                            let containers: [Container]
                        }
                        let spec: Pod
                    }
                    struct Claim: Decodable { let metadata: [String: String] }
                    let volumeClaimTemplates: [Claim]?
                    let replicas, maxUnavailable: Int?
                    let template: Template?
                    let publishNotReadyAddresses: Bool?
                }
                let kind: String
                let spec: Spec
            }
            let text = try Repository.text("Fixtures/deploy/kubernetes.yaml")
            let manifests = try text.split(separator: "---\n").map { try YAMLDecoder().decode(Manifest.self, from: String($0)) }
            #expect(manifests.map(\.kind) == ["Service", "StatefulSet", "PodDisruptionBudget"])
            let service = manifests[0].spec
            let nodes = manifests[1].spec
            let budget = manifests[2].spec
            #expect(nodes.replicas.map { $0 >= 3 && $0 % 2 == 1 } == true)
            #expect(budget.maxUnavailable == 1)
            // A ready pod must be out of quarantine: maxTTL (60 s), plus 1 % for drift, a twelfth for slewing, and
            // rounding.
            let container = try #require(nodes.template?.spec.containers.first)
            #expect(container.readinessProbe.initialDelaySeconds >= 68)
            // Clients must find the node before that, for example to release their locks.
            #expect(service.publishNotReadyAddresses == true)
            // `command` would replace the image's entrypoint, which is what stops Redis from running as root.
            #expect(container.command == nil && container.args?.first == "redis-server")
            #expect(container.args?.last?.hasPrefix(try #require(container.volumeMounts.first?["mountPath"])) == true)
            // The image runs Redis in /data, so the append-only file is there.
            let data = try #require(container.volumeMounts.first { $0["mountPath"] == "/data" })
            #expect(nodes.volumeClaimTemplates?.map(\.metadata["name"]) == [data["name"]])
        }
    }
}
