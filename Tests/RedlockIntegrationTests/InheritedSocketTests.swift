import Foundation
import RedisServers
import Redlock
import TestSupport
import Testing

@Suite(.takesTurns, .timeLimit(.minutes(2))) struct InheritedSocketTests {
    /// This process's descriptors that are connected to a port of an IPv4 address.
    private func descriptors(connectedTo port: Int) throws -> [Int32] {
        try FileManager.default.contentsOfDirectory(atPath: "/dev/fd").compactMap { Int32($0) }.filter { descriptor in
            var peer = sockaddr_in()
            var size = socklen_t(MemoryLayout<sockaddr_in>.size)
            let status = withUnsafeMutablePointer(to: &peer) { pointer in
                pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { getpeername(descriptor, $0, &size) }
            }
            return status == 0 && peer.sin_family == AF_INET && peer.sin_port.bigEndian == port
        }
    }

    @Test func `a child process inherits no connection to a node`() async throws {
        try await withRedisServer { server in
            try await withRedlock([server.url]) { redlock in
                try await redlock.withLock("a") {}
                let flags = try descriptors(connectedTo: server.port).map { fcntl($0, F_GETFD) }
                #expect(!flags.isEmpty && flags.allSatisfy { $0 & FD_CLOEXEC != 0 })
            }
        }
    }
}
