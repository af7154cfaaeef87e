import Foundation
import NIOSSL
import RedisServers
import RedlockCore
import TestSupport
import Testing

@testable import RedlockNode

/// The errors for certificates, systems and servers that cannot be used as they come.
@Suite(.takesTurns) struct ProviderFaultTests {
    @Test(
        arguments: [
            (["10.0.0.1", "a.example"], "is for 10.0.0.1, a.example, not for h; if it is the right server, add ?servername=a.example"),
            (["*.cache.example"], "add ?servername=redis.cache.example"),
            (["10.0.0.1"], "?ssl_check_hostname=false"), (["my server"], "?ssl_check_hostname=false"), ([], "?ssl_check_hostname=false"),
            (["a", "b", "c", "d", "e", "f"], "is for a, b, c, d and 2 more, not for h; if it is the right server, add ?servername=a"),
        ] as [([String], String)])
    func `a name error shows the certificate's names, and advises servername only with a usable one`(names: [String], end: String) {
        #expect(PresentedCertificate(names: names, expectedName: "h").explanationOfOtherName.hasSuffix(end))
    }

    @Test func `SSL_CERT_FILE and SSL_CERT_DIR supply the system's authorities`() async throws {
        let authority = try await CertificateAuthority()
        let expected = try NIOSSLCertificate.fromPEMFile(authority.certificatePath)
        let directory = URL(fileURLWithPath: authority.certificatePath).deletingLastPathComponent().path
        try FileManager.default.copyItem(atPath: authority.certificatePath, toPath: "\(directory)/0123abcd.0")
        for (file, directories) in [(authority.certificatePath, "/nonexistent"), ("/nonexistent", "/nonexistent:\(directory)")] {
            var configuration = TLSConfiguration.makeClientConfiguration()
            try TrustRoots { ["SSL_CERT_FILE": file, "SSL_CERT_DIR": directories][$0] }.preload(in: &configuration)
            #if os(Linux)
            #expect(configuration.trustRoots == .certificates(expected))
            #else
            #expect(configuration.additionalTrustRoots == [.certificates(expected)])
            #endif
        }
    }

    #if os(Linux)
    @Test func `a system without authorities is told where to get them`() {
        var configuration = TLSConfiguration.makeClientConfiguration()
        let roots = TrustRoots { $0 == "SSL_CERT_FILE" ? "/dev/null" : "/nonexistent" }
        let fault = #expect(throws: NodeFault.self) { try roots.preload(in: &configuration) }
        #expect(fault?.detail.contains("(none in /dev/null, /nonexistent); install the package ca-certificates") == true)
    }
    #endif

    @Test func `Upstash is refused by name`() {
        let info = ServerInfo("# Server\r\nupstash_version:1.13.3\r\nredis_version:6.2.6\r\nredis_mode:standalone\r\n")
        let fault = #expect(throws: NodeFault.self) { try ServerIdentity(info, readAt: Instant(nanoseconds: 0)) }
        #expect(fault?.kind == .unfit)
        #expect(fault?.detail.hasPrefix("is Upstash 1.13.3, ") == true)
    }

    @Test func `a syntax error in a script of an old Redis asks for an upgrade`() {
        let reply = "ERR Error running script (call to f_\(LockScripts.acquireShared.digest)): @user_script:27: ERR syntax error "
        #expect(NodeFault(errorReply: reply, of: .plain).detail.hasPrefix("runs a Redis older than 6.2, "))
        #expect(NodeFault(errorReply: "ERR syntax error", of: .plain).detail == "responded with an error (ERR syntax error)")
    }
}
