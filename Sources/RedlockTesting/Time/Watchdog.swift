import Dispatch
import RedlockCore
import Synchronization

/// Notices from another thread that the thread of a test is stuck in one job, such as a loop that never suspends.
final class Watchdog: Sendable {
    /// The watchdog counts checks and not time, so a process that was stopped for a while does not look stuck.
    private static let checksPerLimit: Int64 = 20

    private let heartbeats = Atomic<Int>(0)
    private let isIdle = Atomic(true)

    /// Called before each job and event.
    func beat() {
        heartbeats.add(1, ordering: .relaxed)
        isIdle.store(false, ordering: .relaxed)
    }

    /// Called before the thread blocks on purpose, and when it ends.
    func idle() { isIdle.store(true, ordering: .relaxed) }

    /// Calls `onStall` if one job runs for longer than `limit`. The checks end with this object.
    func start(limit: Duration, onStall: @escaping @Sendable () -> Void) {
        let interval = min(Nanoseconds(limit).count, VirtualThread.longest) / Self.checksPerLimit
        check(in: .nanoseconds(Int(interval)), lastHeartbeat: 0, stalledChecks: 0, onStall)
    }

    private func check(
        in interval: DispatchTimeInterval, lastHeartbeat: Int, stalledChecks: Int64, _ onStall: @escaping @Sendable () -> Void
    ) {
        guard stalledChecks < Self.checksPerLimit else { return onStall() }
        DispatchQueue.global().asyncAfter(deadline: .now() + interval) { [weak self] in
            guard let self else { return }
            let heartbeat = heartbeats.load(ordering: .relaxed)
            let isStalled = heartbeat == lastHeartbeat && !isIdle.load(ordering: .relaxed)
            check(in: interval, lastHeartbeat: heartbeat, stalledChecks: isStalled ? stalledChecks + 1 : 0, onStall)
        }
    }
}
