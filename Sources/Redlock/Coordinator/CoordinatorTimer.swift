import NIOCore
import RedlockCore

/// The single event-loop timer of a coordinator, always set to its earliest deadline.
struct CoordinatorTimer {
    /// The shortest delay of the timer. It never fires at once, so that the event loop reads replies in between.
    private static let shortestDelay = Nanoseconds(20_000)
    /// The longest delay of the timer that a slewed clock cannot make more than a millisecond late.
    private static let longestUncorrectedDelay = Nanoseconds.milliseconds(11)

    /// The deadline to which the timer is set. The timer may fire later, because it does not count time in which the
    /// machine is suspended.
    private var deadline = Instant.distantFuture
    /// Whether the timer's deadline has passed and `fireIfDue` has already scheduled its callback, so that no other
    /// timer needs to be set.
    private var isAboutToFire = false
    private var task: Scheduled<Void>?

    /// Schedules the timer's callback, `fire`, if the deadline has passed, and returns whether the callback is
    /// about to run.
    ///
    /// The coordinator calls this after every tick, because timers are late after the machine was suspended. The
    /// callback has a short delay, which lets the event loop first read the replies that arrived in time.
    mutating func fireIfDue(at now: Instant, on eventLoop: any EventLoop, _ fire: @escaping @Sendable () -> Void) -> Bool {
        guard !isAboutToFire, now >= deadline else { return isAboutToFire }
        isAboutToFire = true
        eventLoop.scheduleTask(in: .microseconds(100), fire)
        return true
    }

    /// Sets the timer to call `fire` at `next`, unless it is already set to an earlier deadline.
    ///
    /// - Parameter longest: the longest delay, after which the timer fires even if nothing is due.
    mutating func set(
        to next: Instant, at now: Instant, within longest: Nanoseconds, on eventLoop: any EventLoop, _ fire: @escaping @Sendable () -> Void
    ) {
        guard next < deadline else { return }
        task?.cancel()
        deadline = next
        var delay = min(max(next - now, Self.shortestDelay), longest)
        // The event loop's clock may be slewed to run a twelfth too slow, which could use up a short lease's safety margin.
        // So a long delay ends early, and the timer is then set again for the rest.
        if delay > Self.longestUncorrectedDelay { delay = delay - delay / 12 }
        task = eventLoop.scheduleTask(in: .nanoseconds(delay.count), fire)
    }

    /// Resets the timer after it has fired, so that the next `set` schedules it again.
    mutating func didFire() {
        deadline = .distantFuture
        isAboutToFire = false
    }
}
