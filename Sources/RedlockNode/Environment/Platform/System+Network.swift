import NIOCore

#if canImport(Darwin)
import Darwin
#elseif canImport(Musl)
import Musl
#else
import Glibc
#endif

extension System {
    /// Resolves a host name to all its addresses. This blocks for as long as the DNS lookup takes.
    static func addresses(of host: String, port: Int) throws(NodeFault) -> [SocketAddress] {
        var hints = addrinfo()
        #if canImport(Glibc)
        hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        #else
        hints.ai_socktype = SOCK_STREAM
        #endif
        var found: UnsafeMutablePointer<addrinfo>?
        guard getaddrinfo(host, "\(port)", &hints, &found) == 0 else {
            throw NodeFault(.notConnected, "has a name that cannot be resolved")
        }
        defer { freeaddrinfo(found) }
        return sequence(first: found, next: { $0?.pointee.ai_next }).compactMap { info -> SocketAddress? in
            guard let info = info?.pointee, let address = UnsafeRawPointer(info.ai_addr) else { return nil }
            return switch info.ai_family {
            case AF_INET: SocketAddress(address.loadUnaligned(as: sockaddr_in.self), host: host)
            case AF_INET6: SocketAddress(address.loadUnaligned(as: sockaddr_in6.self), host: host)
            default: nil
            }
        }
    }

    /// The 4 bytes of an IPv4 literal or the 16 bytes of an IPv6 literal; nil if `inet_pton` rejects the text.
    static func bytes(ofAddress literal: String, isIPv6: Bool) -> [UInt8]? {
        var bytes = [UInt8](repeating: 0, count: isIPv6 ? 16 : 4)
        // `inet_pton` would ignore everything after a NUL.
        guard !literal.utf8.contains(0) else { return nil }
        let family = isIPv6 ? AF_INET6 : AF_INET
        return inet_pton(family, literal, &bytes) == 1 ? bytes : nil
    }

    /// Keeps the programs that this process starts from inheriting a descriptor.
    static func closeOnExec(_ descriptor: Int32) { _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC) }

    /// The SO_LINGER value with which a socket discards its unsent data when it is closed.
    ///
    /// A bit cast, because, in a release build, the compiler attributes the initializer of `linger` to a C module
    /// of SwiftNIO that cannot be imported.
    static var noLinger: linger { unsafeBitCast((isOn: Int32(1), seconds: Int32(0)), to: linger.self) }
}

extension IOError {
    /// Whether the error only means that the peer has dropped the connection, as a killed server does.
    var isHangUp: Bool { [ECONNRESET, EPIPE].contains(errnoCode) }

    /// The meaning of the error number for an operator, without the name of the system call that failed.
    var operatorDescription: String {
        switch errnoCode {
        case ECONNREFUSED: "connection refused; check that the server is running at this address"
        case ETIMEDOUT: "connection timed out"
        case EHOSTUNREACH: "no route to the host"
        case ENETUNREACH: "the network is unreachable"
        case ENOENT: "there is no such socket file; check that the server is running"
        case EACCES: "permission denied; give this user write access to the socket file"
        case ECONNRESET, EPIPE: "the connection was reset"
        default: String(cString: strerror(errnoCode))
        }
    }

    /// The symptom of a failure to connect; nil for a rare error number.
    var symptom: Symptom? {
        switch errnoCode {
        case ECONNREFUSED: .refusesConnections
        case ETIMEDOUT: .silent
        default: isHangUp ? .hangsUp : nil
        }
    }
}
