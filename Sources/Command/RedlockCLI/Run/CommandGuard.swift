import CChild
import Foundation

/// Ends the command if this process is killed or crashes: nobody would extend the lock any more.
///
/// It is a shell in a process group of its own, which waits for this process at the other end of a pipe.
struct CommandGuard {
    let pipe: Int32

    private static let script = """
        # Ends the command if redlock is killed.
        exec >/dev/null 2>&1
        grace=$1
        # A line has the command's process group, or 0 if there is no time for a grace. An empty one says that all is over.
        while read -r line; do
            case $line in
                '') exit ;;
                0) grace=0.0 ;;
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

    /// Starts it, before there is a command. The lock outlives this process for longer than the grace.
    static func start(grace: Duration) throws(CommandFailure) -> CommandGuard {
        InheritedState.atStart.hideLaterDescriptors()
        var pipe: Int32 = -1
        let code = child_start_guard(script, "\(grace / .seconds(1))", UInt32(grace / .milliseconds(1)), &pipe)
        guard code == 0 else { throw CommandFailure(lacking: "a process", code) }
        return CommandGuard(pipe: pipe)
    }

    /// Only for a guard that takes the place of another one. The first one learns this from the command.
    func watch(_ command: ChildCommand) { say("\(command.group)") }

    /// The lock ends soon. If this process ends now, the command must not get the whole grace again.
    func hurry() { say("0") }

    func dismiss() { say("") }

    /// Whether nobody reads the pipe any more. Linux reports that as an error, and macOS as a hang-up, but only if an event is asked for.
    var isGone: Bool {
        var state = pollfd(fd: pipe, events: Int16(POLLOUT), revents: 0)
        return poll(&state, 1, 0) > 0 && state.revents & Int16(POLLERR | POLLHUP | POLLNVAL) != 0
    }

    private func say(_ line: String) { _ = write(pipe, line + "\n", line.utf8.count + 1) }
}
