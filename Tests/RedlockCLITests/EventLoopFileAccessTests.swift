import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// Watches the system calls of a whole client, so that file I/O on an event loop is noticed whichever library does
    /// it.
    @Suite("File access on event loops", .takesTurns, .timeLimit(.minutes(3)), .enabled(if: Machine.canTrace, "needs strace"))
    struct EventLoopFileAccessTests {
        /// Runs `redlock` under strace.
        ///
        /// - Returns: its result, and the system calls with a file path that its event loop threads made.
        private func trace(_ program: Program, _ arguments: [String]) async throws -> (result: Program.Result, calls: [String]) {
            let log = EventLog()
            defer { log.remove() }
            // Dispatch has a thread that calls epoll too. Without root, it logs that it cannot raise its priority, which reads a file.
            let strace = ["LIBDISPATCH_LOG=NO", "strace", "-f", "-qq", "-o", log.path, "-e", "trace=%file,/^epoll_p?wait"]
            let result = try await program.start(strace + [Program.path] + arguments, "/usr/bin/env").end
            let lines = log.lines
            func thread(of line: String) -> Substring { line.prefix { $0.isNumber } }
            let eventLoops = Set(lines.filter { $0.contains(" epoll_") }.map(thread))
            try #require(!eventLoops.isEmpty, "\(result)")
            // The allocator reads /proc and /sys, which involves no disk.
            let calls = lines.filter { eventLoops.contains(thread(of: $0)) && $0.contains("\"") && !$0.contains(/"\/(proc|sys)\//) }
            return (result, calls)
        }

        @Test func `no file is accessed while a client resolves names, reconnects and reloads its certificates`() async throws {
            let authority = try await CertificateAuthority()
            let identity = try await authority.clientCertificate()
            try await withRedisServer(.init(tls: try await authority.certificate())) { server in
                let files = "ca=\(authority.certificatePath)&cert=\(identity.certificatePath)&key=\(identity.keyPath)"
                let program = Program(trusting: ["rediss://localhost:\(server.port)?\(files)"])
                let reconnect = "touch \"$0\"; redis-cli -s \"$1\" CLIENT KILL TYPE normal"
                let waitForClient = "until redis-cli -s \"$1\" CLIENT LIST | grep -q name=redlock; do sleep 0.05; done"
                let command = ["sh", "-c", "\(reconnect); \(waitForClient)", identity.keyPath, server.unixSocketPath]
                let (result, calls) = try await trace(program, ["run", "x", "--wait", "60s", "--"] + command)
                #expect(result.status == 0, "\(result)")
                #expect(calls == [])
            }
        }

        @Test(.enabled(if: FileManager.default.fileExists(atPath: "/etc/ssl/certs/ca-certificates.crt"), "needs the system's trust roots"))
        func `no file is accessed while a handshake searches the system's trust roots for an issuer`() async throws {
            let authority = try await CertificateAuthority()
            try await withRedisServer(.init(tls: try await authority.certificate())) { server in
                let program = Program(trusting: ["rediss://localhost:\(server.port)"])
                let (result, calls) = try await trace(program, ["status", "--timeout", "60s"])
                #expect(result.output.contains("trusted"), "\(result)")
                #expect(calls == [])
            }
        }
    }
}
