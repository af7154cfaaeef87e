import Foundation
import NIOPosix
import NIOSSL
import RedisServers
import Redlock
import Synchronization
import TestSupport
import Testing

/// TLS reads files and calls user code. Neither may happen on the event loop.
@Suite(.takesTurns, .timeLimit(.minutes(2))) struct TLSOffLoopTests {
    @Test func `a certificate file that stalls keeps no client from reconnecting and extending`() async throws {
        let authority = try await CertificateAuthority()
        try await withRedisServer(.init(tls: try await authority.certificate())) { server in
            let file = authority.certificatePath + ".stalling"
            try FileManager.default.copyItem(atPath: authority.certificatePath, toPath: file)
            try await withRedlock(["rediss://localhost:\(server.port)?ca=\(file)"]) { redlock in
                let lease = try await redlock.acquire("job", ttl: .seconds(60), waiting: .seconds(60), options: .manual)
                // Reading from a FIFO blocks for as long as a writer has it open.
                try FileManager.default.removeItem(atPath: file)
                try #require(mkfifo(file, 0o600) == 0)
                let writer = open(file, O_RDWR | O_CLOEXEC)
                // A client that is blocked must fail the test, and not hang.
                let stall = Task {
                    try? await Task.sleep(for: .seconds(30))
                    unlink(file)
                    close(writer)
                }
                try await server.perform("CLIENT", "KILL", "TYPE", "normal")
                try await eventually("an extension on a new connection", within: .seconds(60)) { (try? await lease.extend()) != nil }
                #expect(access(file, F_OK) == 0, "the extension had to wait for the file")
                stall.cancel()
                await stall.value
                await lease.release()
            }
        }
    }

    @Test func `the key log callback, which usually writes a file, runs off the event loop`() async throws {
        final class Calls: Sendable { let wereOnEventLoop = Mutex<Set<Bool>>([]) }
        let calls = Calls()
        let authority = try await CertificateAuthority()
        var tls = TLSConfiguration.makeClientConfiguration()
        tls.trustRoots = .file(authority.certificatePath)
        tls.keyLogCallback = { _ in
            calls.wereOnEventLoop.withLock { _ = $0.insert(MultiThreadedEventLoopGroup.currentEventLoop != nil) }
        }
        try await lock(with: tls, at: authority)
        try await eventually("a logged key") { calls.wereOnEventLoop.withLock { !$0.isEmpty } }
        #expect(calls.wereOnEventLoop.withLock { $0 } == [false])
    }

    @Test func `a directory of trust roots is trusted under the names that openssl rehash gives, and no others`() async throws {
        let authority = try await CertificateAuthority()
        let directory = authority.certificatePath + ".d"
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: false)
        try FileManager.default.copyItem(atPath: authority.certificatePath, toPath: "\(directory)/ca.pem")
        var tls = TLSConfiguration.makeClientConfiguration()
        tls.trustRoots = .file(directory)
        let error = await #expect(throws: RedlockError.self) { try await lock(with: tls, at: authority, waiting: .seconds(1)) }
        #expect(error?.code == .unreachable)

        let hash = try await Program("openssl").run(["x509", "-hash", "-noout", "-in", authority.certificatePath]).prefix(8)
        try FileManager.default.createSymbolicLink(atPath: "\(directory)/\(hash).0", withDestinationPath: "ca.pem")
        try await lock(with: tls, at: authority)
    }

    /// Takes a lock at a new server whose certificate is from `authority`.
    private func lock(with tls: TLSConfiguration, at authority: CertificateAuthority, waiting: Duration = .seconds(60)) async throws {
        try await withRedisServer(.init(tls: try await authority.certificate())) { server in
            let node = RedlockConfiguration.Node(host: "localhost", port: server.port, tls: .configuration(tls))
            try await withRedlock([], { $0.nodes = [node] }) { redlock in
                try await redlock.withLock("job", waiting: waiting) { _ in }
            }
        }
    }
}
