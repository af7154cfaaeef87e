#if canImport(Darwin)
import Darwin
#elseif canImport(Musl)
import Musl
#else
import Glibc
#endif

/// The library's calls to the operating system, other than `BootClock` and `SystemThread`.
///
/// Only the files of this folder import the C library, so all differences between platforms are here.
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

    /// Where `pattern`, which must not be empty, first occurs in `text`. The standard library's search is too slow for every batch,
    /// and Swift doesn't import glibc's `memmem`.
    static func firstIndex(of pattern: UnsafeBufferPointer<UInt8>, in text: UnsafeBufferPointer<UInt8>) -> Int? {
        guard let base = text.baseAddress, let wanted = pattern.baseAddress else { return nil }
        let lastStart = text.count - pattern.count
        var start = 0
        while start <= lastStart, let found = memchr(base + start, Int32(pattern[0]), lastStart - start + 1) {
            start = UnsafeRawPointer(found) - UnsafeRawPointer(base)
            if memcmp(found, wanted, pattern.count) == 0 { return start }
            start += 1
        }
        return nil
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
}
