import NIOSSL
import RedisServers
import Redlock
import TestSupport
import Testing

/// Nodes that are described by their parts instead of a URL, against real servers.
@Suite(.takesTurns, .timeLimit(.minutes(2))) struct TypedNodeTests {
    private func expectLock(on node: RedlockConfiguration.Node, _ server: RedisServer, database: String = "0") async throws {
        try await withRedlock([], { $0.nodes = [node] }) { redlock in
            let lease = try await redlock.acquire("r", ttl: .seconds(10), options: .manual)
            #expect(try await server.cli("EVAL", "redis.call('SELECT', \(database)) return redis.call('EXISTS', 'r')", "0") == "1")
            await lease.release()
        }
    }

    @Test func `a host, a database and a login`() async throws {
        try await withRedisServer(.init(password: "s e:c@r/e?t%", username: "locks")) { server in
            let login = RedlockConfiguration.Authentication.password("s e:c@r/e?t%", username: "locks")
            try await expectLock(on: .init(host: "127.0.0.1", port: server.port, database: 3, authentication: login), server, database: "3")
            try await expectLock(on: .init(unixDomainSocketPath: server.unixSocketPath, authentication: login), server)
        }
    }

    @Test func `TLS with certificates from files, and with a configuration of NIOSSL`() async throws {
        let authority = try await CertificateAuthority()
        let certificate = try await authority.certificate(hosts: ["locks.example.com"])
        let client = try await authority.clientCertificate()
        try await withRedisServer(.init(tls: certificate, extra: ["tls-auth-clients yes"])) { server in
            let files = RedlockConfiguration.TLS.files(
                authorities: authority.certificatePath, identity: (client.certificatePath, client.keyPath), serverName: "locks.example.com")
            try await expectLock(on: .init(host: "127.0.0.1", port: server.port, tls: files), server)

            var tls = TLSConfiguration.makeClientConfiguration()
            tls.trustRoots = .file(authority.certificatePath)
            tls.certificateChain = try NIOSSLCertificate.fromPEMFile(client.certificatePath).map { .certificate($0) }
            tls.privateKey = .privateKey(try NIOSSLPrivateKey(file: client.keyPath, format: .pem))
            let own = RedlockConfiguration.TLS.configuration(tls, serverName: "locks.example.com")
            try await expectLock(on: .init(host: "127.0.0.1", port: server.port, tls: own), server)
        }
    }

    @Test func `the algorithms and curves that a configuration of NIOSSL lists are the only ones`() async throws {
        let certificate = try await CertificateAuthority(key: .p521).certificate()
        try await withRedisServer(.init(tls: certificate, extra: ["tls-protocols TLSv1.2"])) { server in
            var tls = TLSConfiguration.makeClientConfiguration()
            tls.trustRoots = .file(certificate.authorityPath)
            try await expectLock(on: .init(host: "127.0.0.1", port: server.port, tls: .configuration(tls)), server)

            var restricted = [tls, tls]
            restricted[0].verifySignatureAlgorithms = [.rsaPssRsaeSha256]
            restricted[1].curves = [.secp256r1]
            for own in restricted {
                let node = RedlockConfiguration.Node(host: "127.0.0.1", port: server.port, tls: .configuration(own))
                try await withRedlock([], { $0.nodes = [node] }) { redlock in
                    try await eventually("the handshake is refused") { redlock.outage?.message.contains("rejected the handshake") == true }
                }
            }
        }
    }
}
