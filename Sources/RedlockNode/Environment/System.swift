import NIOCore
package import RedlockCore
import Synchronization

// The C library. No other file of the library imports it, so this one has all that differs between systems.
#if canImport(Darwin)
import Darwin
#elseif canImport(Musl)
import Musl
#else
import Glibc
#endif

/// The clock of all lease decisions. It is monotonic, counts the time that the machine was suspended, and is never corrected
/// (Protocol.md#time).
///
/// On Darwin, CLOCK_MONOTONIC_RAW is all of that. On Linux, it stands still during a suspension, and the clocks that don't are corrected.
/// NIODeadline is one of those, so it is used only for waking up.
package enum BootClock {
    package static func now() -> Instant {
        let uncorrected = read(CLOCK_MONOTONIC_RAW)
        #if canImport(Darwin)
        return Instant(nanoseconds: uncorrected)
        #else
        let known = suspended.load(ordering: .relaxed)
        if readSuspended() < known + moment { return Instant(nanoseconds: uncorrected + known) }
        // The machine was suspended, or only this thread was interrupted between two readings. That hardly happens three times in a row.
        let suspended = min(readSuspended(), readSuspended(), readSuspended())
        if suspended >= known + moment { Self.suspended.store(suspended, ordering: .relaxed) }
        return now()
        #endif
    }

    private static func read(_ clock: clockid_t) -> Int64 {
        var time = timespec()
        clock_gettime(clock, &time)
        return Int64(time.tv_sec) &* 1_000_000_000 &+ Int64(time.tv_nsec)
    }

    #if !canImport(Darwin)
    /// How long the machine was suspended since its start.
    private static let suspended = Atomic<Int64>(.min)
    /// Longer than it takes to read a clock, and shorter than any suspension.
    private static let moment: Int64 = 10_000

    /// Both clocks are corrected alike, so they differ by the suspensions alone, and by the moment between the two readings.
    private static func readSuspended() -> Int64 {
        let running = read(CLOCK_MONOTONIC)
        return read(CLOCK_BOOTTIME) - running
    }
    #endif
}

/// A thread that is there, or an error. Foundation and Dispatch do not say that the system refuses one.
package enum SystemThread {
    private final class Body {
        let run: @Sendable () -> Void

        init(_ run: @escaping @Sendable () -> Void) { self.run = run }
    }

    /// Starts a thread that ends with `run`.
    ///
    /// - Returns: 0, or the number of the error with which the system refused it.
    package static func start(_ run: @escaping @Sendable () -> Void) -> Int32 {
        #if canImport(Darwin)
        var thread: pthread_t?
        #else
        var thread = pthread_t()
        #endif
        let body = Unmanaged.passRetained(Body(run))
        let code = pthread_create(
            &thread, nil,
            { context in
                pthread_detach(pthread_self())
                // Only some systems declare that it can be nil.
                if let context = context as UnsafeMutableRawPointer? { Unmanaged<Body>.fromOpaque(context).takeRetainedValue().run() }
                return nil
            }, body.toOpaque())
        if code != 0 { body.release() }
        return code
    }
}

/// What else the library asks of the operating system.
package enum System {
    /// Nanoseconds since 1970.
    package static func wallClock() -> Int64 {
        var time = timespec()
        clock_gettime(CLOCK_REALTIME, &time)
        return Int64(time.tv_sec) &* 1_000_000_000 &+ Int64(time.tv_nsec)
    }

    /// Fills memory with unpredictable bytes, at most 256 at once.
    static func fillWithEntropy(_ memory: UnsafeMutableRawBufferPointer) {
        #if canImport(Darwin)
        if let start = memory.baseAddress { arc4random_buf(start, memory.count) }
        #else
        guard getentropy(memory.baseAddress, memory.count) != 0 else { return }
        var system = SystemRandomNumberGenerator()
        for index in memory.indices { memory[index] = system.next() }
        #endif
    }

    package static var processID: Int32 { getpid() }

    package static var hostName: String {
        var buffer = [CChar](repeating: 0, count: 256)
        // The last byte stays the end, also of a name that was cut.
        guard gethostname(&buffer, buffer.count - 1) == 0 else { return "?" }
        return String(decoding: buffer.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    /// All addresses of a host. This may take as long as the DNS does.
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

    /// The 4 bytes of an IPv4 literal, or the 16 of an IPv6 literal; nil for what the C library does not read as one.
    static func bytes(ofAddress literal: String, isIPv6: Bool) -> [UInt8]? {
        var bytes = [UInt8](repeating: 0, count: isIPv6 ? 16 : 4)
        // It would read no further than a NUL.
        return !literal.utf8.contains(0) && inet_pton(isIPv6 ? AF_INET6 : AF_INET, literal, &bytes) == 1 ? bytes : nil
    }

    /// The names in a directory; nil if `path` is none, or cannot be read. This may take as long as the file system does.
    static func names(inDirectory path: String) -> [String]? {
        guard let directory = opendir(path) else { return nil }
        defer { closedir(directory) }
        var names: [String] = []
        while let entry = readdir(directory) {
            // An entry can be shorter than its type, so the name is read in place.
            let offset = MemoryLayout<dirent>.offset(of: \.d_name) ?? 0
            names.append(String(cString: (UnsafeRawPointer(entry) + offset).assumingMemoryBound(to: CChar.self)))
        }
        return names
    }

    /// For a socket that drops what it has not sent when it is closed. In a release build, the compiler takes the initializer for one of a C module
    /// of SwiftNIO, which cannot be imported.
    static var noLinger: linger { unsafeBitCast((isOn: Int32(1), seconds: Int32(0)), to: linger.self) }
}

/// What changes when a file is written or replaced.
struct FileStamp: Equatable {
    private let inode: UInt64
    private let size: Int64
    private let modifiedSeconds: Int64
    private let modifiedNanoseconds: Int

    init(_ status: stat) {
        #if canImport(Darwin)
        let modified = status.st_mtimespec
        #else
        let modified = status.st_mtim
        #endif
        inode = UInt64(status.st_ino)
        size = Int64(status.st_size)
        modifiedSeconds = Int64(modified.tv_sec)
        modifiedNanoseconds = modified.tv_nsec
    }

    /// Nil if there is no such file. This may take as long as the file system does.
    init?(ofFile path: String) {
        var status = stat()
        guard stat(path, &status) == 0 else { return nil }
        self.init(status)
    }
}

extension IOError {
    /// Whether it only says that the other side has hung up, as a killed server does.
    var isHangUp: Bool { [ECONNRESET, EPIPE].contains(errnoCode) }

    /// The error number's meaning without the name of the call that returned it.
    var localizedReason: String {
        switch errnoCode {
        case ECONNREFUSED: "connection refused; is the server running, and is this the right port?"
        case ETIMEDOUT: "connection timed out"
        case EHOSTUNREACH: "no route to the host"
        case ENETUNREACH: "the network is unreachable"
        case ENOENT: "there is no such socket file; is the server running?"
        case EACCES: "permission denied; may this user write to the socket file?"
        case ECONNRESET, EPIPE: "the connection was reset"
        default: "\(self)"
        }
    }
}
