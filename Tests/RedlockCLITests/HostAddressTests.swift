import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// A host name with several addresses. Their order is fixed, so ordinary connections all reach the first.
    @Suite(
        .takesTurns, .timeLimit(.minutes(3)),
        .enabled(if: Preload.isPossible && RedisServer.hasSecondHost, "needs Linux, a C compiler and 127.0.0.2"))
    struct HostAddressTests {
        private static let bothHosts = "127.0.0.1 \(RedisServer.secondHost)"

        /// Runs `body` with a program for which `several.test` is the server's host.
        private func withProgram(for server: RedisServer, at addresses: String?, _ body: (Program) async throws -> Void) async throws {
            var program = Program(nodes: [server.url.replacing(/localhost|127\.0\.0\.1/, with: "several.test", maxReplacements: 1)])
            program.variables["ADDRESSES"] = addresses
            try await Preload.with("several-addresses") { library in
                program.variables["LD_PRELOAD"] = library
                try await body(program)
            }
        }

        /// Runs the doctor with `several.test` as the server's host, and returns the level, detail and remedy of a check.
        private func finding(_ check: String = "distinct", about server: RedisServer, at addresses: String?, timeout: String = "20s")
            async throws -> String
        {
            var findings: [[String: Any]]?
            try await withProgram(for: server, at: addresses) { program in
                findings = try await program("doctor", "--json", "--timeout", timeout)["checks"]
            }
            let finding = findings?.first { $0["check"] as? String == check }
            return ["level", "detail", "remedy"].compactMap { finding?[$0] as? String }.joined(separator: ": ")
        }

        /// Runs `body` with two servers that have the same port, each on one of `bothHosts`.
        private func withTwoServers(
            _ firstCertificate: Certificate? = nil, _ secondCertificate: Certificate? = nil,
            _ body: (RedisServer, RedisServer) async throws -> Void
        ) async throws {
            try await withRedisServer(.init(password: "s3cret", tls: firstCertificate)) { first in
                let address = ["bind \(RedisServer.secondHost)", "\(secondCertificate == nil ? "port" : "tls-port") \(first.port)"]
                try await withRedisServer(.init(password: "s3cret", tls: secondCertificate, extra: address)) { try await body(first, $0) }
            }
        }

        @Test(arguments: [false, true])
        func `two servers behind one name are an error`(usesTLS: Bool) async throws {
            let certificate = usesTLS ? try await CertificateAuthority().certificate(hosts: ["several.test"]) : nil
            try await withTwoServers(certificate, certificate) { first, _ in
                let found = try await finding(about: first, at: Self.bothHosts)
                #expect(found.hasPrefix("error: is several servers") && found.contains("127.0.0.2:\(first.port)"), "\(found)")
                try await withProgram(for: first, at: Self.bothHosts) { program in
                    let status = try await program("status", "--timeout", "20s")
                    #expect(status.status == 69 && status.text.contains("several independent servers"), "\(status)")
                    #expect(try await program("run", "x", "--", "true").status == 75)
                }
            }
        }

        @Test func `an address with a certificate for another name stays unknown`() async throws {
            let authority = try await CertificateAuthority()
            let right = try await authority.certificate(hosts: ["several.test"])
            let wrong = try await authority.certificate(hosts: ["other.test"])
            try await withTwoServers(right, wrong) { first, _ async throws in
                #expect(try await finding(about: first, at: Self.bothHosts).hasPrefix("ok: not known"))
            }
        }

        @Test func `one server with IPv4 and IPv6, and an address that refuses or is silent, are no finding`() async throws {
            try await withTwoServers { first, second in
                let refusing = try HeldPort(first.port, on: "127.0.0.3")
                defer { withExtendedLifetime(refusing) {} }
                second.pause()
                let found = try await finding(about: first, at: Self.bothHosts + " 127.0.0.3 ::ffff:127.0.0.1", timeout: "10s")
                #expect(found == "ok: 1 server")
            }
        }

        @Test func `the doctor ends although the DNS hangs, and does not blame the server`() async throws {
            try await withRedisServer { server in
                let found = try await finding("reachable", about: server, at: nil, timeout: "2s")
                #expect(found.contains("the DNS has not resolved") && !found.contains("start the server"), "\(found)")
            }
        }
    }
}
