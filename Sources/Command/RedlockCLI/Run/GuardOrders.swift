import Foundation

/// What the ``CommandGuard`` is to do if `redlock` dies now. Pure.
///
/// Each line to the guard has the whole orders, and the guard obeys the last complete line. So a new guard needs only one line,
/// and a line that our death has cut short does no harm.
struct GuardOrders: Equatable {
    /// The command's process group, or nil if that is gone.
    var group: pid_t?
    /// False if the lock is about to end or is no longer extended. All then get SIGKILL at once.
    var hasGrace = true
    /// False once the steps have had their SIGTERM, because a second one would disturb their clean-up.
    var terminatesSteps = true
    /// The steps, as arguments for kill(2), in the order in which they are signalled.
    var steps: [pid_t] = []

    /// The fields in their order, as numbers. The guard's script and child.c read this format.
    var line: String {
        let head: [pid_t] = [group ?? 0, hasGrace ? 1 : 0, terminatesSteps ? 1 : 0]
        return (head + steps).map { "\($0)" }.joined(separator: " ") + "\n"
    }

    /// How long the steps in the orders may go without a new reading of the process table, this long after a request to end.
    ///
    /// A supervisor's SIGKILL follows its request within seconds or minutes. But a command may also live for months after a SIGHUP.
    static func lifetime(after elapsed: Duration) -> Duration { min(max(elapsed / 200, .milliseconds(50)), .seconds(1)) }
}
