import NIOCore

#if canImport(Darwin)
import Darwin
#elseif canImport(Musl)
import Musl
#else
import Glibc
#endif

/// Decides when a test in virtual time has waited too long, or has kept the CPU busy too long without the clock
/// moving.
///
/// While the test's thread is blocked, real time counts. While it works, only its CPU time counts, so that a
/// busy machine does not use up the limit.
struct WaitBudget {
    /// Reading the CPU clock is a system call, so it is read only once per this many jobs and events.
    private static let sampleInterval = 256

    private let limit: TimeAmount
    /// How much longer the test may wait before it fails.
    private(set) var remaining: TimeAmount
    /// The CPU time that the test's thread has used since the test was last known not to be in a busy loop.
    private var spinning = TimeAmount.zero
    private var sampledAt = WaitBudget.cpuTime
    private var stepsSinceSample = 0
    private var hasProgressed = false
    private var hasSkipped = false

    init(limit: TimeAmount) {
        self.limit = limit
        remaining = limit
    }

    var isSpent: Bool { remaining <= .zero }
    var isSpinning: Bool { spinning > limit }

    /// Deducts `span` from the budget. It is real time in which the thread was blocked because all tasks were suspended.
    mutating func chargeWait(for span: TimeAmount) {
        remaining -= span
        hasProgressed = true
    }

    /// Records that the test is not in a busy loop: all tasks were suspended, and the virtual clock has moved or no
    /// task is waiting for it to move.
    mutating func recordProgress() { hasProgressed = true }

    /// Records that the virtual clock jumped ahead because all tasks were waiting. The CPU time spent on such jumps
    /// counts toward the test's limit on waiting; otherwise a test that waits forever would never end.
    mutating func recordSkip() { hasSkipped = true }

    /// Counts the jobs and events that have run, and periodically charges their CPU time to the budget.
    mutating func chargeWork(steps: Int) {
        stepsSinceSample += steps
        guard stepsSinceSample >= Self.sampleInterval else { return }
        let now = Self.cpuTime
        if hasSkipped { remaining -= now - sampledAt }
        spinning = hasProgressed ? .zero : spinning + (now - sampledAt)
        sampledAt = now
        stepsSinceSample = 0
        hasProgressed = false
        hasSkipped = false
    }

    /// The CPU time that the calling thread has used.
    private static var cpuTime: TimeAmount {
        var time = timespec()
        clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
        return .seconds(Int64(time.tv_sec)) + .nanoseconds(Int64(time.tv_nsec))
    }
}
