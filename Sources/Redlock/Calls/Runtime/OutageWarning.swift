import RedlockCore

/// Decides when a loop that outlasts every outage, such as that of `lead` or `every`, warns of one: once, after `delay`.
struct OutageWarning {
    /// The usual delay, in which a client that is only connecting logs nothing.
    static let usualDelay = Nanoseconds.seconds(5)

    private let delay: Nanoseconds
    /// When the loop first failed in the current outage; nil while it makes progress.
    private(set) var failingSince: Instant?
    private(set) var hasWarned = false

    init(after delay: Nanoseconds = usualDelay) { self.delay = delay }

    /// Records that too few nodes have answered, and returns whether to warn now.
    mutating func recordFailure(at now: Instant) -> Bool {
        let since = failingSince ?? now
        failingSince = since
        guard !hasWarned, now - since >= delay else { return false }
        hasWarned = true
        return true
    }

    mutating func recordQuorum() { self = OutageWarning(after: delay) }
}
