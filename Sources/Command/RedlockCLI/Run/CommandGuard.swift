import CChild
import Foundation

/// The *guard*: a process that kills the child command if `redlock` is killed or crashes, because nothing would extend
/// the lock then.
///
/// The guard is a shell in its own process group. It reads a pipe from this process, and acts when that reaches end of
/// file.
struct CommandGuard {
    let process: pid_t
    let pipe: Int32

    private static let script = """
        # Ends the command if redlock is killed.
        exec >/dev/null 2>&1
        grace=$1
        # A line has the command's process group, 0 to skip the grace, or 1 to restore it.
        while read -r line; do
            case $line in
                0) grace=0.0 ;;
                1) grace=$1 ;;
                *) group=$line ;;
            esac
        done
        [ "$group" ] || exit
        if [ "$grace" != 0.0 ]; then
            kill -s TERM -- "-$group"
            kill -s CONT -- "-$group"
            sleep "$grace"
        fi
        kill -s KILL -- "-$group"
        """

    /// Starts the guard. Call this before starting the command.
    ///
    /// `grace` is the time from the guard's SIGTERM to its SIGKILL. If this process dies, the lock stays valid for
    /// longer than that.
    static func start(grace: Duration) throws(CommandFailure) -> CommandGuard {
        InheritedState.atStart.hideLaterDescriptors()
        var process: pid_t = 0
        var pipe: Int32 = -1
        let code = child_start_guard(script, "\(grace / .seconds(1))", UInt32(grace / .milliseconds(1)), &process, &pipe)
        guard code == 0 else { throw CommandFailure(lacking: "a process", code) }
        return CommandGuard(process: process, pipe: pipe)
    }

    /// Tells a restarted guard which process group to kill. The first guard learns that from the forked child instead.
    func watch(_ command: ChildCommand) { send("\(command.group)") }

    /// Tells the guard to leave out the grace period, because the lock is about to end or is no longer extended.
    func skipGrace() { send("0") }

    func restoreGrace() { send("1") }

    /// Ends the guard before it can signal the command. A message would not do, because a stopped guard reads none.
    func dismiss() {
        if isRunning() { kill(process, SIGKILL) }
    }

    /// Reaps a guard that was dismissed. The wait has a limit, because a debugger can hold back even a killed process.
    func reap() {
        let deadline = ContinuousClock.now + RunMachine.killTimeout
        while isRunning(), .now < deadline { usleep(200) }
    }

    /// Also reaps a guard that has died. Its number may be a stranger's from then on.
    private func isRunning() -> Bool { waitpid(process, nil, WNOHANG) == 0 }

    /// Whether the guard has died. The pipe to it then has no reader.
    ///
    /// Linux reports that as POLLERR. macOS reports POLLHUP, but only if some event is requested.
    var isGone: Bool {
        var state = pollfd(fd: pipe, events: Int16(POLLOUT), revents: 0)
        return poll(&state, 1, 0) > 0 && state.revents & Int16(POLLERR | POLLHUP | POLLNVAL) != 0
    }

    private func send(_ line: String) { _ = write(pipe, line + "\n", line.utf8.count + 1) }
}
