import Dispatch
import RedlockCore
import Synchronization

/// Detects from another thread that a test's thread is stuck in one job, such as a loop that never suspends.
final class Watchdog: Sendable {
    /// How many checks in a row must find that the test's thread has started no new job before it counts as stuck.
    /// Counting checks instead of elapsed time keeps a process that was frozen from looking stuck.
    private static let checksPerLimit: Int64 = 20

    private let heartbeats = Atomic<Int>(0)
    private let isIdle = Atomic(true)

    /// Records that the test's thread is not stuck. The scheduler calls this before each job and event.
    func beat() {
        heartbeats.add(1, ordering: .relaxed)
        isIdle.store(false, ordering: .relaxed)
    }

    /// Keeps the thread from counting as stuck until its next job or event. Call this before it blocks on purpose or ends.
    func idle() { isIdle.store(true, ordering: .relaxed) }

    /// Calls `onStall` if one job runs for longer than `limit`. The checks stop when the watchdog is deallocated.
    func start(limit: Duration, onStall: @escaping @Sendable () -> Void) {
        let interval = min(Nanoseconds(limit).count, VirtualThread.longestSpan) / Self.checksPerLimit
        check(in: .nanoseconds(Int(interval)), lastHeartbeat: 0, stalledChecks: 0, onStall)
    }

    private func check(
        in interval: DispatchTimeInterval, lastHeartbeat: Int, stalledChecks: Int64, _ onStall: @escaping @Sendable () -> Void
    ) {
        if stalledChecks >= Self.checksPerLimit {
            onStall()
            return
        }
        DispatchQueue.global().asyncAfter(deadline: .now() + interval) { [weak self] in
            guard let self else { return }
            let heartbeat = heartbeats.load(ordering: .relaxed)
            let isStalled = heartbeat == lastHeartbeat && !isIdle.load(ordering: .relaxed)
            check(in: interval, lastHeartbeat: heartbeat, stalledChecks: isStalled ? stalledChecks + 1 : 0, onStall)
        }
    }
}
