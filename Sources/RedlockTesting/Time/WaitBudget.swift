import Foundation
import NIOCore

/// Decides when a test in virtual time has waited or spun for too long.
///
/// A blocked thread is charged real time. A working thread is charged CPU time, so a busy machine does not shorten the budget.
struct WaitBudget {
    /// Reading the CPU clock is a system call, so it is read once in this many jobs and events.
    private static let sampleInterval = 256

    private let limit: TimeAmount
    /// How much longer the test may wait.
    private(set) var remaining: TimeAmount
    /// CPU time that was spent since the test last made progress.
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

    /// The thread was blocked for this long, because all tasks waited.
    mutating func waited(for span: TimeAmount) {
        remaining -= span
        hasProgressed = true
    }

    /// All tasks waited and the clock moved, or nobody waits for the clock.
    mutating func progressed() { hasProgressed = true }

    /// The clock skipped idle time. That counts as waiting, or a test that waits forever would never end.
    mutating func skipped() { hasSkipped = true }

    /// Charges the CPU time of this many jobs and events.
    mutating func worked(steps: Int) {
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

    private static var cpuTime: TimeAmount {
        var time = timespec()
        clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
        return .seconds(Int64(time.tv_sec)) + .nanoseconds(Int64(time.tv_nsec))
    }
}
