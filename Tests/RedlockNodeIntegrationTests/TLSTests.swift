import Foundation
import RedisServers
import RedlockCore
import RedlockNode
import TestSupport
import Testing

/// Each problem with certificates has its own message. The wording depends on the server and the TLS library, so each
/// problem is caused for real.
@Suite("TLS", .takesTurns, .timeLimit(.minutes(2)))
struct TLSTests {
    private static let distrust =
        "its certificate is not trusted; use ?ca=FILE with its root CA and any intermediate CA that it does not send, "
        + "or with the certificate if that is self-signed, and renew any CA that has expired"
    private static let refused = "it has rejected the handshake, and only its log shows why"
    private static let optOut = "or, at the risk of talking to an impostor, turn verification off with ?insecure=true"
    private static let untrusted = "\(distrust); \(optOut)"
    private static let noTLS = "it does not seem to speak TLS on this port (write redis:// if it does not)"

    private static func otherName(_ certified: String, not host: String) -> String {
        let remedy =
            certified == "10.1.2.3"
            ? "give it a certificate with this host in subjectAltName, or verify only its CA with ?ssl_check_hostname=false"
            : "add ?servername=\(certified)"
        return "its certificate is for \(certified), not for \(host); if it is the right server, \(remedy)"
    }

    /// A server with a certificate for these hosts.
    private func withTLS<Value>(
        _ authority: CertificateAuthority, hosts: [String] = ["localhost", "127.0.0.1"], days: Int = 30, extra: [String] = [],
        _ body: (RedisServer) async throws -> Value
    ) async throws -> Value {
        let certificate = try await authority.certificate(hosts: hosts, days: days)
        return try await withRedisServer(.init(tls: certificate, extra: extra), body)
    }

    private func expectTLSFault(_ url: String, _ cause: String, sourceLocation: SourceLocation = #_sourceLocation) async throws {
        let fault = try await faultOfConnecting(to: url)
        #expect(fault == NodeFault(.tls, "cannot be used over TLS: \(cause)"), sourceLocation: sourceLocation)
    }

    @Test("with the correct CA, the client connects by name and by address, and locks", arguments: ["localhost", "127.0.0.1"])
    func rightCA(host: String) async throws {
        let authority = try await CertificateAuthority()
        try await withTLS(authority) { server async throws in
            try await withNode("rediss://\(host):\(server.port)?ca=\(authority.certificatePath)") { node async throws in
                try await node.waitUntilUp()
                let token = LockToken.random()
                #expect(try await node.ask(.acquire("k", token)) == .granted())
                #expect(try await server.cli("GET", "k") == token.wireForm)
                #expect(try await node.ask(.release("k", token)) == .granted())
            }
        }
    }

    @Test("another CA than the certificate's, and none, are refused")
    func wrongCA() async throws {
        let authority = try await CertificateAuthority()
        let other = try await CertificateAuthority()
        try await withTLS(authority) { server async throws in
            try await expectTLSFault("rediss://localhost:\(server.port)?ca=\(other.certificatePath)", Self.untrusted)
            // The system's roots do not know it either.
            try await expectTLSFault("rediss://localhost:\(server.port)", Self.untrusted)
        }
    }

    @Test(arguments: [CertificateAuthority.Key.rsa, .p256, .p384, .p521], ["TLSv1.2", "TLSv1.3"])
    func `the CA, the server and the client can have RSA and ECDSA keys`(key: CertificateAuthority.Key, version: String) async throws {
        try await expectMutualTLS(with: key, version: version)
    }

    /// The LibreSSL of macOS cannot make such certificates.
    @Test(.enabled("openssl lacks Ed25519") { (try? await CertificateAuthority(key: .ed25519)) != nil }, arguments: ["TLSv1.2", "TLSv1.3"])
    func `the CA, the server and the client can have Ed25519 keys`(version: String) async throws {
        try await expectMutualTLS(with: .ed25519, version: version)
    }

    private func expectMutualTLS(with key: CertificateAuthority.Key, version: String) async throws {
        let authority = try await CertificateAuthority(key: key)
        let client = try await authority.clientCertificate()
        try await withTLS(authority, extra: ["tls-auth-clients yes", "tls-protocols \(version)"]) { server async throws in
            try await withNode("\(server.url)&cert=\(client.certificatePath)&key=\(client.keyPath)") { node async throws in
                try await node.waitUntilUp()
                #expect(try await node.ask(.acquire("k", .random())) == .granted())
            }
        }
    }

    @Test func `a server without a common cipher is not said to want a client certificate`() async throws {
        let authority = try await CertificateAuthority()
        try await withTLS(authority, extra: ["tls-protocols TLSv1.2", "tls-ciphers ECDHE-ECDSA-AES128-CCM"]) { server in
            try await expectTLSFault(server.url, "\(Self.refused); check its ciphers, and that its key is RSA, ECDSA or Ed25519")
        }
    }

    @Test(arguments: [false, true])
    func `a chain needs its root and its intermediate CA, which must not have expired`(hasExpired: Bool) async throws {
        let root = try await CertificateAuthority()
        let intermediate = try await CertificateAuthority(issuer: root, days: hasExpired ? 0 : 30)
        let parts = [root.certificatePath, intermediate.certificatePath]
        let chain = root.certificatePath + ".chain"
        try parts.map { try String(contentsOfFile: $0, encoding: .utf8) }.joined().write(toFile: chain, atomically: true, encoding: .utf8)
        // OpenSSL sends each CA of the chain that it finds in this file.
        try await withTLS(intermediate, extra: ["tls-ca-cert-file \"\(root.certificatePath)\""]) { server async throws in
            let url = "rediss://localhost:\(server.port)?ca="
            for part in parts { try await expectTLSFault(url + part, Self.untrusted) }
            if hasExpired { return try await expectTLSFault(url + chain, Self.untrusted) }
            try await withNode(url + chain) { try await $0.waitUntilUp() }
            try await server.perform("CONFIG", "SET", "tls-ca-cert-file", chain)
            try await withNode(url + root.certificatePath) { try await $0.waitUntilUp() }
        }
    }

    @Test("an expired certificate is refused")
    func expired() async throws {
        let authority = try await CertificateAuthority()
        try await withTLS(authority, days: 0) { server in
            try await expectTLSFault(
                server.url, "its certificate has expired or is not valid yet; renew it, or correct this machine's clock")
        }
    }

    @Test(
        "a certificate for another name or address is refused, whether one connects by name or by address",
        arguments: ["localhost", "127.0.0.1"])
    func wrongHost(host: String) async throws {
        let authority = try await CertificateAuthority()
        for certified in ["redis.example.com", "10.1.2.3"] {
            try await withTLS(authority, hosts: [certified]) { server async throws in
                let url = "rediss://\(host):\(server.port)"
                let otherName = Self.otherName(certified, not: host)
                try await expectTLSFault("\(url)?ca=\(authority.certificatePath)", otherName)
                // A Mac checks the name together with its own roots, so it could not say which of them is wrong.
                try await expectTLSFault(url, "\(Self.distrust); also, \(otherName); \(Self.optOut)")
            }
        }
    }

    @Test("verification is weakened only as far as the URL asks")
    func weakened() async throws {
        let authority = try await CertificateAuthority()
        let other = try await CertificateAuthority()
        try await withTLS(authority, hosts: ["10.1.2.3"]) { server async throws in
            let url = "rediss://127.0.0.1:\(server.port)"
            try await withNode("\(url)?insecure=true") { try await $0.waitUntilUp() }
            try await withNode("\(url)?ssl_check_hostname=false&ca=\(authority.certificatePath)") { try await $0.waitUntilUp() }
            try await expectTLSFault("\(url)?ssl_check_hostname=false&ca=\(other.certificatePath)", Self.untrusted)
        }
    }

    @Test("servername is the name that is verified, instead of the host")
    func serverName() async throws {
        let authority = try await CertificateAuthority()
        try await withTLS(authority, hosts: ["redis.example.com"]) { server async throws in
            let url = "rediss://127.0.0.1:\(server.port)?ca=\(authority.certificatePath)"
            try await withNode("\(url)&servername=redis.example.com") { try await $0.waitUntilUp() }
            try await expectTLSFault(
                "\(url)&servername=other.example.com", Self.otherName("redis.example.com", not: "the name in servername"))
        }
        try await withTLS(authority, hosts: ["localhost"]) { server async throws in
            try await expectTLSFault(
                "\(server.url)&servername=redis.example.com", Self.otherName("localhost", not: "the name in servername"))
        }
    }

    @Test("a server that supports only older TLS versions is refused", arguments: [("TLSv1.1", ""), ("TLSv1.2", "&tls=1.3")])
    func oldVersion(server version: String, parameter: String) async throws {
        let authority = try await CertificateAuthority()
        // OpenSSL itself has given up the old versions, unless it is told not to care.
        let extra = ["tls-protocols \(version)", "tls-ciphers DEFAULT:@SECLEVEL=0"]
        try await withTLS(authority, extra: extra) { server async throws in
            try await expectTLSFault(
                "\(server.url)\(parameter)",
                "it speaks only older versions of TLS than 1.2, or than ?tls=VERSION asks for; allow newer ones there (tls-protocols)")
        }
    }

    @Test("a plain URL for a TLS port says that TLS may be wanted")
    func plainToTLS() async throws {
        let authority = try await CertificateAuthority()
        try await withTLS(authority) { server async throws in
            let fault = try await faultOfConnecting(to: "redis://127.0.0.1:\(server.port)")
            #expect(
                fault.detail.hasPrefix("closed the connection while it was being set up; if it wants TLS on this port, write rediss://"))
        }
    }

    @Test("a TLS URL for a plain port says that TLS may not be spoken there")
    func tlsToPlain() async throws {
        let authority = try await CertificateAuthority()
        try await withRedisServer { server async throws in
            // Redis waits for the end of a line, which a client's first message has or has not by chance.
            // Without one, the pending connection gives the hint.
            try await withNode("rediss://127.0.0.1:\(server.port)?ca=\(authority.certificatePath)") { node async throws in
                try await eventually("the hint") {
                    try await node.onLoop { $0.firstConnectionFault ?? $0.fault }?.detail.contains(Self.noTLS) == true
                }
            }
        }
    }

    @Test(
        "a TLS URL for something else says that TLS may not be spoken there",
        arguments: [FakeServer.Behaviour.close, .say("HTTP/1.1 400 Bad Request\r\n\r\n"), .sayAndClose("-ERR\r\n"), .sayAndClose("")])
    func tlsToOther(behaviour: FakeServer.Behaviour) async throws {
        try await FakeServer.with(behaviour) { server async throws in
            let fault = try await faultOfConnecting(to: "rediss://127.0.0.1:\(server.port)")
            #expect(fault.kind == .tls)
            #expect(fault.detail.hasSuffix(Self.noTLS), "\(fault)")
        }
    }

    @Test("a server that wants a client certificate gets it", arguments: ["TLSv1.2", "TLSv1.3"])
    func clientCertificate(version: String) async throws {
        let authority = try await CertificateAuthority()
        let other = try await CertificateAuthority()
        try await withTLS(authority, extra: ["tls-auth-clients yes", "tls-protocols \(version)"]) { server async throws in
            let good = try await authority.clientCertificate()
            try await withNode("\(server.url)&cert=\(good.certificatePath)&key=\(good.keyPath)") { node async throws in
                try await node.waitUntilUp()
                #expect(try await node.client.link.command(["PING"], timeout: .seconds(10)) == .status("PONG"))
            }
            let claim = version == "TLSv1.3" ? "it wants" : "\(Self.refused); it may want"
            try await expectTLSFault(server.url, "\(claim) a client certificate (?cert=FILE&key=FILE)")
            let strange = try await other.clientCertificate()
            try await expectTLSFault(
                "\(server.url)&cert=\(strange.certificatePath)&key=\(strange.keyPath)",
                "it does not know the CA of our client certificate (give another one with ?cert=FILE&key=FILE)")
            let old = try await authority.clientCertificate(days: 0)
            try await expectTLSFault(
                "\(server.url)&cert=\(old.certificatePath)&key=\(old.keyPath)",
                "our client certificate has expired (give another one with ?cert=FILE&key=FILE)")
        }
    }

    @Test("a client certificate that was replaced is used for the next connection")
    func replacedCertificate() async throws {
        let authority = try await CertificateAuthority()
        try await withTLS(authority, extra: ["tls-auth-clients yes"]) { server async throws in
            let used = try await authority.clientCertificate(days: 0)
            let new = try await authority.clientCertificate()
            try await withNode("\(server.url)&cert=\(used.certificatePath)&key=\(used.keyPath)") { node async throws in
                _ = try await node.waitForFault { $0.detail.contains("has expired") }
                for (old, new) in [(used.keyPath, new.keyPath), (used.certificatePath, new.certificatePath)] {
                    try String(contentsOfFile: new, encoding: .utf8).write(toFile: old, atomically: true, encoding: .utf8)
                }
                try await node.waitUntilUp()
            }
        }
    }

    @Test("a certificate file that is missing for a moment does not keep a client from connecting again")
    func missingCA() async throws {
        let authority = try await CertificateAuthority()
        let file = authority.certificatePath
        let elsewhere = authority.certificatePath + ".moved"
        try await withTLS(authority) { server async throws in
            try await withNode(server.url) { node async throws in
                try await node.waitUntilUp()
                try FileManager.default.moveItem(atPath: file, toPath: elsewhere)
                try await server.perform("CLIENT", "KILL", "TYPE", "normal")
                try await eventually("it has connected again") { node.changes == [true, false, true] }
            }
        }
    }

    @Test("files that cannot be used are named before anything is connected to")
    func files() async throws {
        let authority = try await CertificateAuthority()
        let one = try await authority.clientCertificate()
        let other = try await authority.clientCertificate()
        func detail(_ query: String) -> String? {
            let fault = #expect(throws: NodeFault.self) { try TestNode("rediss://localhost?\(query)") }
            #expect(fault?.kind == .tls)
            return fault?.detail
        }
        let unusable = "cannot be used over TLS: "
        for path in ["/dev/none", "/dev/null", one.keyPath] {
            #expect(detail("ca=\(path)") == "\(unusable)\(path) is missing, unreadable or not PEM")
        }
        #expect(detail("cert=/dev/none&key=\(one.keyPath)") == "\(unusable)/dev/none is missing, unreadable or not PEM")
        #expect(
            detail("cert=\(one.certificatePath)&key=/dev/none")
                == "\(unusable)/dev/none is missing, unreadable or not PEM, or is no RSA, ECDSA or Ed25519 key")
        #expect(
            detail("cert=\(one.keyPath)&key=\(one.certificatePath)") == "\(unusable)\(one.keyPath) is missing, unreadable or not PEM")
        #expect(
            detail("cert=\(one.certificatePath)&key=\(other.keyPath)")
                == "\(unusable)\(other.keyPath) is not the key of the certificate in \(one.certificatePath)")
        for (query, setting) in [("ca=s3cret", "ca"), ("cert=/s3cret&key=k", "cert"), ("cert=\(one.certificatePath)&key=s3/cret", "key")] {
            #expect(detail(query) == "\(unusable)the TLS setting \(setting) names no file; write the path of a PEM file")
        }
        let locked = "\(one.keyPath);locked"
        _ = try await Program("openssl").run(
            ["pkey", "-in", one.keyPath, "-aes128", "-passout", "pass:x", "-out", locked], seconds: 60)
        #expect(detail("cert=\(one.certificatePath)&key=\(locked)")?.hasPrefix("\(unusable)\(locked) has a passphrase") == true)
        #expect(detail("cert=\(one.certificatePath)&key=\(locked)")?.hasSuffix("openssl pkey -in '\(locked)' -out NEW") == true)
    }

    @Test("a TLS server that is killed has closed the connection, and is no TLS error; it comes back")
    func killed() async throws {
        let authority = try await CertificateAuthority()
        try await withTLS(authority) { server async throws in
            try await withNode(server.url) { node async throws in
                try await node.waitUntilUp()
                await server.kill()
                try await eventually("a fault") { node.firstFault != nil }
                #expect(node.firstFault == NodeFault(.notConnected, "closed the connection"))
                try await server.restart()
                try await node.waitUntilUp()
            }
        }
    }
}
