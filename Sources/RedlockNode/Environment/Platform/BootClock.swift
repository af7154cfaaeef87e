package import RedlockCore
import Synchronization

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
