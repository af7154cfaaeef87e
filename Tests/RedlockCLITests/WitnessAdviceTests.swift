import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// Breaks real Sentinels and Clusters, does what the doctor says, and takes a lock.
    @Suite("The doctor's advice on Sentinels and Clusters", .takesTurns, .timeLimit(.minutes(3)))
    struct WitnessAdviceTests {
        private struct Finding: Decodable {
            let check, level, detail: String
            let remedy: String?

            /// The commands and configuration lines that the remedy quotes, as their words.
            var quotes: [[String]] {
                let pieces = (remedy ?? "").split(separator: "`", omittingEmptySubsequences: false)
                return pieces.enumerated().filter { $0.offset % 2 == 1 }.map { $0.element.split(separator: " ").map(String.init) }
            }
        }

        private struct Report: Decodable { let checks: [Finding] }

        private static let steadySentinels = SentinelGroup.Options(downAfterMilliseconds: 60_000)
        private static let steadyCluster = RedisCluster.Options(nodeTimeoutMilliseconds: 60_000)

        private func doctor(_ program: Program) async throws -> Program.Result { try await program("doctor", "--json", "--timeout", "10s") }

        private func findings(in result: Program.Result) throws -> [Finding] {
            try JSONDecoder().decode(Report.self, from: Data(result.output.utf8)).checks
        }

        /// The first warning or error whose detail contains `text`.
        private func problem(_ text: String, in result: Program.Result) throws -> Finding {
            let found = try findings(in: result).first { $0.level != "ok" && $0.detail.contains(text) }
            return try #require(found, "\(result)")
        }

        private func admitted(_ url: String) async throws -> Program {
            let program = Program(nodes: [url])
            let result = try await program("admit", "--yes", "--timeout", "10s")
            try #require(result.status == 0, "\(result)")
            return program
        }

        private func expectHealth(_ program: Program) async throws {
            let result = try await doctor(program)
            #expect(result["verdict"] == "ok" && result["nodes.0.witnesses.agrees"] == [true, true, true], "\(result)")
        }

        private func expectLock(_ program: Program) async throws {
            let result = try await program("run", "x", "--wait", "30s", "--", "true")
            #expect(result.status == 0, "\(result)")
        }

        private func send(_ command: [String], to sentinel: RedisSentinel) async throws -> String {
            let reply = try await RedisServers.Program("redis-cli").run(["-p", "\(sentinel.port)"] + command)
            return reply.trimmingCharacters(in: .newlines)
        }

        private func monitor(port: Int, on sentinel: RedisSentinel) async throws {
            #expect(try await sentinel.cli("SENTINEL", "REMOVE", "locks") == "OK")
            #expect(try await sentinel.cli("SENTINEL", "MONITOR", "locks", "127.0.0.1", "\(port)", "2") == "OK")
        }

        /// Expects `status` and `doctor` to show an address that refuses connections, and returns the doctor's remedy.
        private func remedy(forUnreachable address: String, _ program: Program) async throws -> String {
            let status = try await program("status", "--json")
            let reason: String = try #require(status["nodes.0.reason"])
            #expect(status.status == 69 && reason.contains(address) && !reason.contains("--timeout"), "\(status)")
            let result = try await doctor(program)
            #expect(result.status == 2 && result["nodes.0.witnesses.primary"] == [address, address, address], "\(result)")
            let remedy = try problem(address, in: result).remedy ?? ""
            #expect(remedy.contains(address) && !remedy.contains("URL"), "\(remedy)")
            return remedy
        }

        @Test("a Sentinel that names a dead address, and Sentinels that are down", .long)
        func dissentingSentinel() async throws {
            try await withSentinelGroup(Self.steadySentinels) { group in
                let program = try await admitted(group.url)
                let nowhere = try HeldPort()
                let addresses = [group.servers[0].port, group.servers[0].port, nowhere.number].map { "127.0.0.1:\($0)" }
                try await monitor(port: nowhere.number, on: group.sentinels[2])
                let result = try await doctor(program)
                #expect(result.status == 0 && result["nodes.0.witnesses.primary"] == addresses, "\(result)")
                let text = try await program("doctor").output
                #expect(text.replacing(/\ +/, with: " ").contains("127.0.0.1:\(group.sentinels[2].port) \(addresses[2]) 0\n"), "\(text)")
                let dissent = try problem("so no more may fail", in: result)
                for words in dissent.quotes { #expect(try await send(words, to: group.sentinels[2]) == "OK") }
                try await expectHealth(program)

                for sentinel in group.sentinels.prefix(2) { await sentinel.kill() }
                let outage = try await doctor(program)
                #expect(outage["nodes.0.witnesses.primary"] == [addresses[0]], "\(outage)")
                #expect(try problem("no known primary", in: outage).remedy?.contains("start it at this address") == true)
                try await group.sentinels[0].restart()
                try await expectLock(program)
            }
        }

        @Test("a Sentinel with a copied id, and one whose user lacks a permission", .long)
        func misconfiguredSentinels() async throws {
            try await withSentinelGroup(Self.steadySentinels) { group in
                let program = try await admitted(group.url)
                let copy = group.sentinels[2]
                let info = try await copy.cli("INFO", "server")
                let path = try String(#require(info.firstMatch(of: /config_file:(\S+)/)).1)
                func restart(withIDLine line: String) async throws {
                    await copy.kill()
                    let lines = try String(contentsOfFile: path, encoding: .utf8).split(separator: "\n")
                    let kept = lines.filter { !$0.hasPrefix("sentinel myid") && !$0.hasPrefix("sentinel known-sentinel") }
                    try (kept.joined(separator: "\n") + "\n\(line)\n").write(toFile: path, atomically: true, encoding: .utf8)
                    try await copy.restart()
                }
                let id = try await group.sentinels[0].cli("SENTINEL", "MYID")
                try await restart(withIDLine: "sentinel myid \(id)")
                #expect(try await problem("so no more may fail", in: doctor(program)).detail.contains("myid"))
                try await restart(withIDLine: "")

                let limited = group.sentinels[1]
                #expect(try await limited.cli("ACL", "SETUSER", "default", "-sentinel", "+sentinel|master", "+sentinel|myid") == "OK")
                let rights = try await problem("+sentinel|get-master-addr-by-name on 127.0.0.1:\(limited.port)", in: doctor(program))
                #expect(try await limited.cli("ACL", "SETUSER", "default", rights.quotes[0][0]) == "OK")
                try await expectHealth(program)
                await group.sentinels[0].kill()
                try await expectLock(program)
            }
        }

        @Test("one name for all Sentinels, and a primary that only the Sentinels reach")
        func sentinelAddresses() async throws {
            try await withSentinelGroup(Self.steadySentinels) { group in
                let program = try await admitted(group.url)
                let balancer = try LoopbackServer.balancing(group.sentinels.map(\.port))
                defer { balancer.stop() }
                let balanced = try await doctor(Program(nodes: ["redis+sentinel://127.0.0.1:\(balancer.port)/locks?failover=2s"]))
                let shared = try problem("different Sentinels responded at 127.0.0.1:\(balancer.port)", in: balanced)
                #expect(balanced.status == 2 && shared.level == "error" && shared.remedy?.contains("for each Sentinel") == true)
                let single = try await doctor(Program(nodes: ["redis+sentinel://127.0.0.1:\(group.sentinels[0].port)/locks?failover=2s"]))
                #expect(single["verdict"] == "ok" && single.output.contains("must not be a load-balanced name"), "\(single)")

                let nowhere = try HeldPort()
                for sentinel in group.sentinels { try await monitor(port: nowhere.number, on: sentinel) }
                let remedy = try await remedy(forUnreachable: "127.0.0.1:\(nowhere.number)", program)
                #expect(remedy.contains("let the Sentinels monitor an address that clients can reach"))
                for sentinel in group.sentinels { try await monitor(port: group.servers[0].port, on: sentinel) }
                try await expectLock(program)
            }
        }

        @Test("a Cluster node that came back empty, a missing permission, and an owner that announces a wrong address", .long)
        func clusterNodes() async throws {
            try await withRedisCluster(Self.steadyCluster) { cluster in
                let owner = try await cluster.owner(ofSlot: cluster.slot(ofKey: "{redlock}"))
                let others = cluster.servers.prefix(3).filter { $0 !== owner }
                let empty = try await cluster.replica(of: others[0])
                let listed = others + [empty]
                let program = try await admitted("redis+cluster://" + listed.map { "127.0.0.1:\($0.port)" }.joined(separator: ","))

                try await empty.wipe()
                // redis-cli refuses to add a node while the Cluster takes its address for that of its former self.
                try await eventually("the Cluster to miss the node") { try await owner.cli("CLUSTER", "NODES").contains("noaddr") }
                let result = try await doctor(program)
                #expect(result["nodes.0.witnesses.agrees"] == [true, true, false], "\(result)")
                let join = try problem("so no more may fail", in: result).quotes[0]
                _ = try await RedisServers.Program(join[0]).run(Array(join.dropFirst()), seconds: 60)
                try await eventually("the node to agree") { try await doctor(program)["nodes.0.witnesses.agrees"] == [true, true, true] }

                #expect(try await owner.cli("ACL", "SETUSER", "default", "-cluster|slots") == "OK")
                let rights = try await problem("lacks +cluster|slots", in: doctor(program))
                #expect(try await owner.command(rights.quotes[0]) == "OK" && rights.level == "warning")

                func announce(port: Int) async throws {
                    #expect(try await owner.cli("CONFIG", "SET", "cluster-announce-port", "\(port)") == "OK")
                    let id = try await owner.cli("CLUSTER", "MYID")
                    for server in listed {
                        try await eventually("the port to spread", within: .seconds(60)) {
                            try await server.cli("CLUSTER", "NODES").contains("\(id) 127.0.0.1:\(port)@")
                        }
                    }
                }
                let nowhere = try HeldPort()
                try await announce(port: nowhere.number)
                #expect(try await remedy(forUnreachable: "127.0.0.1:\(nowhere.number)", program).contains("cluster-announce-port"))
                try await announce(port: owner.port)
                try await expectLock(program)
            }
        }

        @Test("a Cluster that requires full coverage, and loses another shard", .long)
        func coverage() async throws {
            try await withRedisCluster(Self.steadyCluster) { cluster in
                let owner = try await cluster.owner(ofSlot: cluster.slot(ofKey: "{redlock}"))
                let program = try await admitted(cluster.url)
                let healthy = try await doctor(program)
                #expect(healthy["verdict"] == "ok" && healthy.output.contains("cluster-require-full-coverage is yes"), "\(healthy)")

                let other = try #require(cluster.servers.first { $0 !== owner })
                // The owner must not fail over on a busy machine, once the timeout is short.
                try await cluster.replica(of: owner).perform("CONFIG", "SET", "cluster-replica-no-failover", "yes")
                try await cluster.replica(of: other).kill()
                await other.kill()
                let survivors = cluster.servers.filter { $0.pid != nil }
                for server in survivors { try await server.perform("CONFIG", "SET", "cluster-node-timeout", "2000") }
                try await eventually("the Cluster to give up the shard") {
                    try await owner.cli("CLUSTER", "NODES").matches(of: /,fail\s/).count >= 2
                }
                for server in survivors { try await server.perform("CONFIG", "SET", "cluster-node-timeout", "60000") }
                let down = try await doctor(program)
                #expect(down.status == 2, "\(down)")
                let setting = try problem("all locks stop while any other shard has no primary", in: down).quotes[0]
                for server in survivors { #expect(try await server.command(setting) == "OK") }
                try await expectLock(program)
            }
        }
    }
}
