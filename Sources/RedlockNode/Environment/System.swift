import NIOCore
package import RedlockCore
import Synchronization

// No other file of the library imports the C library, so all differences between platforms are in this file.
#if canImport(Darwin)
import Darwin
#elseif canImport(Musl)
import Musl
#else
import Glibc
#endif

/// The clock on which all lease decisions are based. It is monotonic, keeps counting while the machine is suspended,
/// and is never adjusted by time synchronization (Protocol.md#time).
///
/// On Darwin, CLOCK_MONOTONIC_RAW has all these properties. On Linux it stops during a suspension, and the clocks that
/// keep counting are adjusted. So on Linux this clock adds the total time of suspension to CLOCK_MONOTONIC_RAW.
///
/// `NIODeadline` uses an adjusted clock, so it serves only to schedule wake-ups.
package enum BootClock {
    package static func now() -> Instant {
        let uncorrected = read(CLOCK_MONOTONIC_RAW)
        #if canImport(Darwin)
        return Instant(nanoseconds: uncorrected)
        #else
        let known = suspendedTime.load(ordering: .relaxed)
        if readSuspendedTime() < known + suspensionThreshold { return Instant(nanoseconds: uncorrected + known) }
        // Either the machine was suspended, or this thread was preempted between two clock reads. Preemption hardly
        // happens three times in a row, so the smallest of three measurements tells them apart.
        let measured = min(readSuspendedTime(), readSuspendedTime(), readSuspendedTime())
        if measured >= known + suspensionThreshold { suspendedTime.store(measured, ordering: .relaxed) }
        return now()
        #endif
    }

    private static func read(_ clock: clockid_t) -> Int64 {
        var time = timespec()
        clock_gettime(clock, &time)
        return Int64(time.tv_sec) &* 1_000_000_000 &+ Int64(time.tv_nsec)
    }

    #if !canImport(Darwin)
    /// The total time for which the machine has been suspended since boot, in nanoseconds, as last measured.
    private static let suspendedTime = Atomic<Int64>(.min)
    /// The smallest growth of the suspended time that counts as a suspension, in nanoseconds. It is longer than a clock
    /// read, and shorter than any real suspension.
    private static let suspensionThreshold: Int64 = 10_000

    /// Measures the total time of suspension as CLOCK_BOOTTIME minus CLOCK_MONOTONIC. Both clocks are adjusted alike,
    /// so the only error is the time between the two reads.
    private static func readSuspendedTime() -> Int64 {
        let running = read(CLOCK_MONOTONIC)
        return read(CLOCK_BOOTTIME) - running
    }
    #endif
}

/// Starts POSIX threads and reports failure. Foundation and Dispatch do not report that the system refused a thread.
package enum SystemThread {
    private final class Body {
        let run: @Sendable () -> Void

        init(_ run: @escaping @Sendable () -> Void) { self.run = run }
    }

    /// Starts a detached thread that calls `run` and then exits.
    ///
    /// - Returns: 0, or the error number of `pthread_create`.
    package static func start(_ run: @escaping @Sendable () -> Void) -> Int32 {
        #if canImport(Darwin)
        var thread: pthread_t?
        #else
        var thread = pthread_t()
        #endif
        let body = Unmanaged.passRetained(Body(run))
        let errorNumber = pthread_create(
            &thread, nil,
            { context in
                pthread_detach(pthread_self())
                // Only some platforms declare the context as optional.
                if let context = context as UnsafeMutableRawPointer? {
                    Unmanaged<Body>.fromOpaque(context).takeRetainedValue().run()
                }
                return nil
            }, body.toOpaque())
        if errorNumber != 0 { body.release() }
        return errorNumber
    }
}

/// The library's calls to the operating system, other than `BootClock` and `SystemThread`.
package enum System {
    /// Reads the wall clock, in nanoseconds since 1970.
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
        if getentropy(memory.baseAddress, memory.count) == 0 { return }
        // `getentropy` failed, so the standard library's generator is the fallback.
        var system = SystemRandomNumberGenerator()
        for index in memory.indices { memory[index] = system.next() }
        #endif
    }

    package static var processID: Int32 { getpid() }

    /// The value of an environment variable; nil if it is not set.
    package static func variable(_ name: String) -> String? { getenv(name).map { String(cString: $0) } }

    package static var hostName: String {
        var buffer = [CChar](repeating: 0, count: 256)
        // The last byte stays NUL, so that a truncated name is terminated too.
        guard gethostname(&buffer, buffer.count - 1) == 0 else { return "?" }
        return String(decoding: buffer.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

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

    /// The entries of a directory; nil if `path` is not a readable directory. This blocks on the file system.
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

    /// Keeps the programs that this process starts from inheriting a descriptor.
    static func closeOnExec(_ descriptor: Int32) { _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC) }

    /// The SO_LINGER value with which a socket discards its unsent data when it is closed.
    ///
    /// A bit cast, because, in a release build, the compiler attributes the initializer of `linger` to a C module
    /// of SwiftNIO that cannot be imported.
    static var noLinger: linger { unsafeBitCast((isOn: Int32(1), seconds: Int32(0)), to: linger.self) }
}

/// The inode, size and modification time of a file, which show whether it was rewritten or replaced.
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

    /// Reads a file's stamp; nil if there is no such file. This blocks on the file system.
    init?(ofFile path: String) {
        var status = stat()
        guard stat(path, &status) == 0 else { return nil }
        self.init(status)
    }
}

extension IOError {
    /// Whether the error only means that the peer has dropped the connection, as a killed server does.
    var isHangUp: Bool { [ECONNRESET, EPIPE].contains(errnoCode) }

    /// The meaning of the error number for an operator, without the name of the system call that failed.
    var operatorDescription: String {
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

    /// The symptom of a failure to connect; nil for a rare error number.
    var symptom: Symptom? {
        switch errnoCode {
        case ECONNREFUSED: .refusesConnections
        case ETIMEDOUT: .silent
        default: isHangUp ? .hangsUp : nil
        }
    }
}
