import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// Begins with a URL that a user might try, does what each error says, and ends with a lock.
    @Suite("Following the advice on Sentinel and Cluster URLs", .takesTurns, .timeLimit(.minutes(3)))
    struct URLAdviceTests {
        /// Expects `redlock run` to fail with every one of `advice` in its error, and returns that error.
        @discardableResult
        private func expect(
            _ url: String, _ variables: [String: String] = [:], says advice: String..., sourceLocation: SourceLocation = #_sourceLocation
        ) async throws -> String {
            let program = Program(nodes: [url], variables: variables)
            let result = try await program("run", "x", "--try", "--wait-for-nodes", "0s", "--timeout", "4s", "--", "true")
            let said = result.errors.split(whereSeparator: \.isWhitespace).joined(separator: " ")
            #expect(result.status != 0 && advice.allSatisfy { said.contains($0) }, "\(result)", sourceLocation: sourceLocation)
            return said
        }

        private func expectLock(
            _ url: String, _ variables: [String: String] = [:], sourceLocation: SourceLocation = #_sourceLocation
        ) async throws {
            let program = Program(nodes: [url], variables: variables)
            let admitted = try await program("admit", "--yes", "--timeout", "10s")
            let result = try await program("run", "x", "--wait", "20s", "--timeout", "10s", "--", "echo", "locked")
            #expect(result.status == 0 && result.output == "locked\n", "\(admitted) \(result)", sourceLocation: sourceLocation)
        }

        /// Runs `body` with the list of three Sentinels for a URL. They name a new primary as `locks`.
        private func withGroup(
            server: RedisServer.Options = .init(), sentinels: RedisServer.Options = .init(), _ body: (String) async throws -> Void
        ) async throws {
            try await withRedisServer(server) { primary in
                try await withSentinels([sentinels, sentinels, sentinels], naming: primary) { sentinels in
                    try await body(sentinels.map { "127.0.0.1:\($0.port)" }.joined(separator: ","))
                }
            }
        }

        @Test("a password for the Sentinels, and another for the servers")
        func passwords() async throws {
            try await withGroup(server: .init(password: "data"), sentinels: .init(password: "ab',,cd")) { hosts in
                let url = "redis+sentinel://\(hosts)/locks"
                let urlWithLogin = "redis+sentinel://:data@\(hosts)/locks"
                try await expect(urlWithLogin, says: "?sentinel_password=PASSWORD", "REDLOCK_SENTINEL_PASSWORD")
                try await expect(urlWithLogin + "?sentinel_password=data", says: "correct sentinel_password")
                try await expect(url + "?sentinel_password=ab',,cd", says: "redis+sentinel://:PASSWORD@")
                try await expectLock(urlWithLogin + "?sentinel_password=ab',,cd")
                try await expectLock(url, ["REDLOCK_PASSWORD": "data", "REDLOCK_SENTINEL_PASSWORD": "ab',,cd"])
            }
        }

        @Test("a password for Sentinels that have none")
        func needlessPassword() async throws {
            try await withGroup { hosts in
                try await expect("redis+sentinel://\(hosts)/locks?sentinel_password=x", says: "remove sentinel_password")
                try await expectLock("redis+sentinel://\(hosts)/locks")
            }
        }

        @Test("TLS on the servers only", .long, arguments: [true, false])
        func plainSentinels(beginsWithTLS: Bool) async throws {
            let certificate = try await CertificateAuthority().certificate()
            try await withGroup(server: .init(tls: certificate)) { hosts in
                if beginsWithTLS {
                    try await expect("rediss+sentinel://\(hosts)/locks?ca=\(certificate.authorityPath)", says: "add ?sentinel_tls=false")
                } else {
                    try await expect("redis+sentinel://\(hosts)/locks", says: "write rediss+sentinel:// with ?sentinel_tls=false")
                    try await expect("rediss+sentinel://\(hosts)/locks?sentinel_tls=false", says: "?ca=FILE")
                }
                try await expectLock("rediss+sentinel://\(hosts)/locks?sentinel_tls=false&ca=\(certificate.authorityPath)")
            }
        }

        @Test("TLS on the Sentinels only", .long)
        func plainServers() async throws {
            let certificate = try await CertificateAuthority().certificate()
            let authority = certificate.authorityPath
            try await withGroup(sentinels: .init(tls: certificate)) { hosts in
                let url = "redis+sentinel://\(hosts)/locks"
                try await expect(
                    "rediss+sentinel://\(hosts)/locks?ca=\(authority)", says: "write redis+sentinel:// with ?sentinel_tls=true")
                try await expect(url, says: "add ?sentinel_tls=true")
                try await expect(url + "?sentinel_tls=true", says: "?sentinel_ca=FILE")
                try await expectLock(url + "?sentinel_tls=true&sentinel_ca=\(authority)")
                try await expectLock(url, ["REDLOCK_SENTINEL_TLS_CA": authority])
            }
        }

        @Test("a certificate for each host, while the Sentinels name the primary by its address", .long)
        func certificateForEachHost() async throws {
            let authority = try await CertificateAuthority()
            let server = try await authority.certificate(hosts: ["redis-0.example", "redis.example", "localhost"])
            var sentinels: [RedisServer.Options] = []
            for index in 0..<3 { sentinels.append(.init(tls: try await authority.certificate(hosts: ["s\(index).example", "localhost"]))) }
            func url(_ sentinels: [RedisSentinel], host: String = "localhost") -> String {
                "rediss+sentinel://\(sentinels.map { "\(host):\($0.port)" }.joined(separator: ","))/locks?ca=\(authority.certificatePath)"
            }
            try await withRedisServer(.init(tls: server)) { primary in
                try await withSentinels(sentinels, naming: primary) { group in
                    let first = try await expect(url(group, host: "127.0.0.1"), says: "list each Sentinel under a name in its certificate")
                    let second = try await expect(url(group), says: "announce-hostnames yes", "?servername=NAME&sentinel_tls=true")
                    #expect(!first.contains("servername=s") && !second.contains("servername=redis-0"), "a name that only one host has")
                    try await expect(url(group) + "&servername=redis.example", says: "add ?sentinel_tls=true")
                    try await expectLock(url(group) + "&servername=redis.example&sentinel_tls=true")
                }
                try await withSentinels(sentinels, naming: primary, as: "localhost") { try await expectLock(url($0)) }
            }
        }

        @Test("Sentinels with another authority, which want a client certificate")
        func authorityForSentinels() async throws {
            let server = try await CertificateAuthority().certificate()
            let other = try await CertificateAuthority()
            let client = try await other.clientCertificate()
            let sentinels = RedisServer.Options(tls: try await other.certificate(), extra: ["tls-auth-clients yes"])
            try await withGroup(server: .init(tls: server), sentinels: sentinels) { hosts in
                var url = "rediss+sentinel://\(hosts)/locks?ca=\(server.authorityPath)"
                try await expect(url, says: "?sentinel_ca=FILE")
                url += "&sentinel_ca=\(other.certificatePath)"
                try await expect(url, says: "?sentinel_cert=FILE&sentinel_key=FILE")
                try await expectLock(url + "&sentinel_cert=\(client.certificatePath)&sentinel_key=\(client.keyPath)")
            }
        }

        @Test("other clients' URLs, too few Sentinels, and the quarantine turned off")
        func refusals() async throws {
            try await withGroup { hosts in
                let url = "redis+sentinel://\(hosts)/locks"
                for foreign in ["redis-sentinel://\(hosts)/0#locks", "redis://\(hosts)?sentinelMasterName=locks"] {
                    try await expect(foreign, says: "redis+sentinel://HOST1,HOST2,HOST3/NAME")
                }
                let one = hosts.prefix { $0 != "," }
                try await expect("redis+sentinel://\(one)/locks", says: "a name for each Sentinel", "load-balanced name")
                try await expect(url, ["REDLOCK_QUARANTINE": "false"], says: "turn it on", "`redlock admit --yes --node URL`")
                try await expectLock(url)
            }
        }

        @Test("a Cluster with TLS", .long)
        func cluster() async throws {
            let authority = try await CertificateAuthority()
            try await withRedisCluster(.init(authority: authority, nodeTimeoutMilliseconds: 60_000)) { cluster in
                let hosts = cluster.servers.prefix(3).map { "127.0.0.1:\($0.port)" }.joined(separator: ",")
                let query = "?ca=\(authority.certificatePath)"
                try await expect("rediss://127.0.0.1:\(cluster.servers[0].port)\(query)", says: "write rediss+cluster://")
                try await expect("redis+cluster://\(hosts)", says: "write rediss+cluster://")
                try await expect("redis+cluster://\(hosts)\(query)", says: "write rediss+cluster://")
                try await expectLock("rediss+cluster://\(hosts)\(query)")
            }
        }
    }
}
