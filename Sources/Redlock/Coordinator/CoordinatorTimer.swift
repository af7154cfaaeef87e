import NIOCore
import RedlockCore

/// The one timer of a lane.
struct CoordinatorTimer {
    /// The next deadline. The timer may be late, because it does not count the time in which the machine is suspended.
    private var ringsAt = Instant.distantFuture
    /// It rings next, so no timer is needed.
    private var isRinging = false
    private var timer: Scheduled<Void>?

    /// Whether `ring` is called next, because the deadline has come.
    ///
    /// Every tick checks that, because timers are late after the machine was suspended. But first the loop reads answers that came in time.
    mutating func rings(at now: Instant, on eventLoop: any EventLoop, _ ring: @escaping @Sendable () -> Void) -> Bool {
        guard !isRinging, now >= ringsAt else { return isRinging }
        isRinging = true
        eventLoop.scheduleTask(in: .microseconds(100), ring)
        return true
    }

    /// Lets `ring` be called at the next deadline. A timer that is early enough stays.
    ///
    /// - Parameter longest: when to ring even if nothing is due.
    mutating func set(
        to next: Instant, at now: Instant, within longest: Nanoseconds, on eventLoop: any EventLoop, _ ring: @escaping @Sendable () -> Void
    ) {
        guard next < ringsAt else { return }
        timer?.cancel()
        ringsAt = next
        // Never at once, so that the loop reads answers in between.
        let wait = min(max((next - now).count, 20_000), longest.count)
        timer = eventLoop.scheduleTask(in: .nanoseconds(wait), ring)
    }

    /// It rings.
    mutating func stop() { (ringsAt, isRinging) = (.distantFuture, false) }
}
