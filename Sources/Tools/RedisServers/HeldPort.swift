import Foundation

/// A reserved loopback port. It refuses connections, and the system does not choose it for another socket.
///
/// The port is the near end of an idle connection. A socket that is only bound would do on Linux, but macOS ignores its
/// callers instead of refusing them. Only Linux also keeps the port from a server that asks for it by its number.
package final class HeldPort: Sendable {
    package let number: Int
    private let nearEnd: BoundSocket
    /// A listener that never accepts the connection.
    private let farEnd: BoundSocket

    /// Reserves a port until this object is released.
    ///
    /// - Parameter number: the port, or 0 for any free port.
    package init(_ number: Int = 0, on host: String = "127.0.0.1") throws(RedisServerError) {
        farEnd = try BoundSocket(0, on: host)
        nearEnd = try BoundSocket(number, on: host)
        self.number = nearEnd.port
        try nearEnd.connect(to: farEnd)
    }
}

/// A TCP socket that has its port to itself, until this object is released.
private final class BoundSocket: Sendable {
    private let descriptor: Int32
    /// The bytes of a `sockaddr_in` or `sockaddr_in6`.
    private let address: [UInt8]

    /// Both kinds of address have the port in their bytes 2 and 3.
    var port: Int { Int(address[2]) * 256 + Int(address[3]) }

    init(_ port: Int, on host: String) throws(RedisServerError) {
        var hints = addrinfo()
        var found: UnsafeMutablePointer<addrinfo>?
        hints.ai_flags = AI_NUMERICHOST
        hints.ai_protocol = Int32(IPPROTO_TCP)
        guard getaddrinfo(host, "\(port)", &hints, &found) == 0, let info = found?.pointee else {
            throw .system(call: "getaddrinfo \(host)", code: EADDRNOTAVAIL)
        }
        defer { freeaddrinfo(found) }
        let descriptor = socket(info.ai_family, info.ai_socktype, info.ai_protocol)
        // Connections of a server that had this port may still be in TIME_WAIT.
        if port > 0 { Self.allowReuse(true, of: descriptor) }
        _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
        var length = info.ai_addrlen
        guard bind(descriptor, info.ai_addr, length) == 0, getsockname(descriptor, info.ai_addr, &length) == 0 else {
            let code = errno
            close(descriptor)
            throw code == EADDRINUSE ? .portTaken(port) : .system(call: "bind \(host)", code: code)
        }
        // Linux lets a server listen on a port whose other sockets all allow reuse and do not listen.
        Self.allowReuse(false, of: descriptor)
        self.descriptor = descriptor
        address = Array(UnsafeRawBufferPointer(start: info.ai_addr, count: Int(length)))
    }

    deinit {
        // A child process that another thread is just starting has a copy of the socket, which must not keep the port.
        Self.allowReuse(true, of: descriptor)
        close(descriptor)
    }

    /// Makes `peer` listen, and connects to it.
    func connect(to peer: BoundSocket) throws(RedisServerError) {
        guard listen(peer.descriptor, 1) == 0 else { throw .system(call: "listen", code: errno) }
        let result = peer.address.withUnsafeBytes { bytes in
            Foundation.connect(descriptor, bytes.baseAddress?.assumingMemoryBound(to: sockaddr.self), socklen_t(bytes.count))
        }
        // After a signal, the system completes the connection by itself.
        guard result == 0 || errno == EINTR else { throw .system(call: "connect", code: errno) }
    }

    private static func allowReuse(_ isAllowed: Bool, of descriptor: Int32) {
        var value: Int32 = isAllowed ? 1 : 0
        setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &value, socklen_t(MemoryLayout<Int32>.size))
    }
}
