import Foundation
import RedisServers
import Synchronization

/// A minimal TCP server on a free port of 127.0.0.1.
final class LoopbackServer: Sendable {
    /// The URL of a node that refuses every connection.
    static let refusing = "redis://127.0.0.1:\(refusingPort?.number ?? 0)"
    private static let refusingPort = try? HeldPort()

    let port: UInt16
    private let listener: Int32

    /// - Parameter serve: handles one client socket on a dedicated thread, and must close it.
    init(_ serve: @escaping @Sendable (Int32) -> Void) throws {
        signal(SIGPIPE, SIG_IGN)
        (listener, port) = try Self.bound()
        guard listen(listener, 16) == 0 else { throw POSIXError(.EADDRNOTAVAIL) }
        Thread.detachNewThread { [listener] in
            while true {
                let client = accept(listener, nil, nil)
                guard client >= 0 else { return }
                Thread.detachNewThread { serve(client) }
            }
        }
    }

    /// A socket with a free port of 127.0.0.1.
    private static func bound() throws -> (socket: Int32, port: UInt16) {
        let new = socket()
        try with(address: "127.0.0.1") { bind(new, $0, $1) == 0 }
        var address = sockaddr_in()
        var length = socklen_t(MemoryLayout<sockaddr_in>.size)
        _ = withUnsafeMutableBytes(of: &address) {
            $0.withMemoryRebound(to: sockaddr.self) { getsockname(new, $0.baseAddress, &length) }
        }
        return (new, UInt16(bigEndian: address.sin_port))
    }

    /// A server that answers every request with HTTP 400.
    static func web() throws -> LoopbackServer {
        try LoopbackServer { client in
            var request = [UInt8](repeating: 0, count: 4096)
            _ = read(client, &request, request.count)
            let answer = Array("HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n".utf8)
            _ = write(client, answer, answer.count)
            close(client)
        }
    }

    /// Whether this machine has the address that ``foreign(to:)`` needs. A Mac has only 127.0.0.1.
    static let canBeForeign: Bool = {
        let probe = socket()
        defer { close(probe) }
        return (try? with(address: "127.0.0.2") { bind(probe, $0, $1) == 0 }) != nil
    }()

    /// A proxy to a local port that connects from 127.0.0.2, which Redis treats as a remote machine.
    static func foreign(to port: Int) throws -> LoopbackServer {
        try LoopbackServer { forward($0, to: port, from: "127.0.0.2") }
    }

    /// A load balancer that leads each new connection to the next of some local ports.
    static func balancing(_ ports: [Int]) throws -> LoopbackServer {
        let count = Atomic(0)
        return try LoopbackServer { client in
            let turn = count.add(1, ordering: .relaxed).oldValue
            forward(client, to: ports[turn % ports.count], from: "127.0.0.1")
        }
    }

    /// A proxy to a local port that shows a client's bytes to `watch` before it passes them on.
    static func watching(_ port: Int, _ watch: @escaping @Sendable (String) -> Void) throws -> LoopbackServer {
        try LoopbackServer { forward($0, to: port, from: "127.0.0.1", watch: watch) }
    }

    private static func forward(_ client: Int32, to port: Int, from source: String, watch: (String) -> Void = { _ in }) {
        let server = socket()
        let isOver = DispatchSemaphore(value: 0)
        try? with(address: source) { bind(server, $0, $1) == 0 }
        try? with(address: "127.0.0.1", port: UInt16(port)) { connect(server, $0, $1) == 0 }
        Thread.detachNewThread {
            pass(from: server, to: client)
            isOver.signal()
        }
        pass(from: client, to: server, watch: watch)
        isOver.wait()
        for end in [client, server] { close(end) }
    }

    private static func pass(from source: Int32, to target: Int32, watch: (String) -> Void = { _ in }) {
        var bytes = [UInt8](repeating: 0, count: 4096)
        while case let count = read(source, &bytes, bytes.count), count > 0 {
            watch(String(decoding: bytes.prefix(count), as: UTF8.self))
            _ = write(target, bytes, count)
        }
        shutdown(target, Int32(SHUT_RDWR))
    }

    private static func socket() -> Int32 {
        #if canImport(Darwin)
        Foundation.socket(AF_INET, SOCK_STREAM, 0)
        #else
        Foundation.socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
        #endif
    }

    private static func with(address text: String, port: UInt16 = 0, _ use: (UnsafePointer<sockaddr>, socklen_t) -> Bool) throws {
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = port.bigEndian
        inet_pton(AF_INET, text, &address.sin_addr)
        let isDone = withUnsafePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { use($0, socklen_t(MemoryLayout<sockaddr_in>.size)) }
        }
        guard isDone else { throw POSIXError(.EADDRNOTAVAIL) }
    }

    func stop() {
        shutdown(listener, Int32(SHUT_RDWR))
        close(listener)
    }
}
