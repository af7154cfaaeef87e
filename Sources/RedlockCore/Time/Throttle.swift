/// Lets something happen at most once in each interval, however often it is asked for. A pure value.
package struct Throttle: Sendable {
    private let interval: Nanoseconds
    /// When `admit` returns true again.
    package private(set) var opensAt = Instant.distantPast

    package init(interval: Nanoseconds) { self.interval = interval }

    /// Returns whether it may happen now, and if so begins the next interval.
    package mutating func admit(at now: Instant) -> Bool {
        guard now >= opensAt else { return false }
        opensAt = now + interval
        return true
    }
}
