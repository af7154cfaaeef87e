import ArgumentParser
import CommandOutput
import RedlockNode

/// The values of `--on-lost`: what happens to the command if the lock is lost while it runs.
enum LossPolicy: String, Sendable, Hashable, CaseIterable, ExpressibleByArgument {
    /// Send SIGTERM, and SIGKILL after the grace period, so that the command can clean up.
    case term
    /// Send SIGKILL at once.
    case kill
    /// Only report the loss. The command may then run at the same time as another holder.
    case ignore
}

/// How `redlock run` divides a lease's validity between the command's work and its termination.
///
/// If the lease cannot be extended, SIGTERM is sent `grace + reserve` before the validity ends, and SIGKILL follows
/// after `grace`.
struct RunTiming: Sendable, Hashable {
    let ttl: Duration
    let onLost: LossPolicy
    /// The time from SIGTERM to SIGKILL when the lock is lost.
    let grace: Duration
    /// The time from the command's death by a signal to SIGKILL for its descendants. The lock is extended meanwhile.
    let descendantGrace: Duration
    /// The time reserved between sending SIGKILL to the command and the end of the lease. It covers delays in the
    /// kernel and in this process.
    let reserve: Duration

    /// How long before the end of validity the termination of the command must begin.
    var safetyMargin: Duration { grace + reserve }

    /// The time from the guard's SIGKILL to the end of the lease. It is shorter than the half of ``reserve`` that `redlock` leaves at the
    /// least, so the guard acts only if `redlock` has not.
    var guardReserve: Duration { reserve / 3 }

    private static let leastTTL = Duration.milliseconds(500)

    /// Computes when SIGTERM and SIGKILL are sent, and validates the options for that. Stopping the command may take at
    /// most half of the ttl. After the drift allowance, that leaves two fifths of the ttl for an extension and its
    /// retries.
    init(ttl: Duration, grace: Duration?, maxTTL: Duration, onLost: LossPolicy = .term) throws {
        try require(
            ttl >= Self.leastTTL,
            "--ttl is \(ttl.text); it must be 500ms or more, so that a command can be stopped before the lock expires")
        try require(
            ttl <= maxTTL,
            "--ttl is \(ttl.text), longer than --max-ttl (\(maxTTL.text)); use a shorter one, because the lock is renewed while the command "
                + "runs, or raise --max-ttl, \(SharedSettings.inAllClients)")
        try require(
            onLost == .term || grace == nil,
            "--grace is the time from SIGTERM to SIGKILL, and --on-lost \(onLost) sends none; leave one of them out")
        self.ttl = ttl
        self.onLost = onLost
        reserve = min(ttl / 10, .seconds(1))
        descendantGrace = grace ?? min(.seconds(5), ttl / 4)
        self.grace = onLost == .term ? descendantGrace : .zero
        // The least ttl that fits this grace, for the error message. The reserve is a tenth of a ttl below 10 s, and 1
        // s above.
        let leastTTL = max(min(self.grace * 5 / 2, self.grace * 2 + .seconds(2)), Self.leastTTL) + .microseconds(999)
        try require(
            safetyMargin <= ttl / 2,
            "--grace \(self.grace.text) does not fit in --ttl \(ttl.text): SIGTERM, the grace period and SIGKILL must all come "
                + "before the lock expires; "
                + "write " + (leastTTL <= maxTTL ? "--ttl \(leastTTL.argument) or more, or " : "")
                + "--grace \((ttl / 2 - reserve).argument) or less")
    }
}
