import Foundation
import NIOCore

/// Decides when a test in virtual time has waited or spun for too long.
///
/// A blocked thread is charged real time. A working thread is charged CPU time, so a busy machine does not shorten the budget.
struct WaitBudget {
    /// Reading the CPU clock is a system call, so it is read only once per this many jobs and events.
    private static let sampleInterval = 256

    private let limit: TimeAmount
    /// How much longer the test may wait before it fails.
    private(set) var remaining: TimeAmount
    /// The CPU time spent since the test last made progress.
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

    /// Charges real time during which the thread was blocked because all tasks were suspended.
    mutating func chargeWait(for span: TimeAmount) {
        remaining -= span
        hasProgressed = true
    }

    /// Records that no task is spinning: all were suspended, and the clock has moved or nobody waits for it.
    mutating func recordProgress() { hasProgressed = true }

    /// Records that the clock skipped idle time. The CPU time for that counts as waiting; otherwise a test that waits
    /// forever would never end.
    mutating func recordSkip() { hasSkipped = true }

    /// Counts jobs and events that have run, and periodically charges their CPU time.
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
