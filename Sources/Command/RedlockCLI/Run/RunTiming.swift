import ArgumentParser
import CommandOutput

/// What becomes of the command when the lock is lost while it runs.
enum LossPolicy: String, Sendable, Hashable, CaseIterable, ExpressibleByArgument {
    /// SIGTERM, and SIGKILL after the grace: the command can tidy up.
    case term
    case kill
    /// Nothing: the loss is said, and the command may run beside another holder.
    case ignore
}

/// How the time of a lease is divided between the command's work and its end.
struct RunTiming: Sendable, Hashable {
    let ttl: Duration
    let onLost: LossPolicy
    /// From SIGTERM to SIGKILL.
    let grace: Duration
    /// From the command's death by a signal to SIGKILL for the programs that it started. The lock is extended meanwhile.
    let clearance: Duration
    /// From SIGKILL to the end of validity: what the kernel and we may need.
    let reserve: Duration

    /// How long before the end of validity the command must be told to end.
    var safetyMargin: Duration { grace + reserve }

    private static let leastTTL = Duration.milliseconds(500)

    /// The margin may take half of the ttl. After the allowance for clocks, two fifths are left to try an extension, and to try again.
    init(ttl: Duration, grace: Duration?, maxTTL: Duration, onLost: LossPolicy = .term) throws {
        try require(
            ttl >= Self.leastTTL, "--ttl is \(ttl.text); it must be 500ms or more, so that a command can be stopped before the lock ends")
        try require(
            ttl <= maxTTL,
            "--ttl is \(ttl.text), longer than --max-ttl (\(maxTTL.text)); use a shorter one, because the lock is extended while the command "
                + "runs, or raise --max-ttl in all clients")
        try require(
            onLost == .term || grace == nil,
            "--grace is the time from SIGTERM to SIGKILL, and --on-lost \(onLost) sends none; leave one of them out")
        (self.ttl, self.onLost) = (ttl, onLost)
        reserve = min(ttl / 10, .seconds(1))
        clearance = grace ?? min(.seconds(5), ttl / 4)
        self.grace = onLost == .term ? clearance : .zero
        // Below 10 s the reserve is a tenth of the ttl, above it is 1 s.
        let leastTTL = max(min(self.grace * 5 / 2, self.grace * 2 + .seconds(2)), Self.leastTTL) + .microseconds(999)
        try require(
            safetyMargin <= ttl / 2,
            "--grace \(self.grace.text) does not fit in --ttl \(ttl.text): SIGTERM, the grace and SIGKILL must be over before the lock is; "
                + "write " + (leastTTL <= maxTTL ? "--ttl \(leastTTL.argument) or more, or " : "")
                + "--grace \((ttl / 2 - reserve).argument) or less")
    }
}
