import CChild
import Foundation

/// The *guard*: a process that kills the child command if `redlock` is killed or crashes, because nothing would extend
/// the lock then.
///
/// The guard is a shell in its own process group. It reads ``GuardOrders`` from a pipe, and acts when that reaches end of file.
///
/// The guard cannot read the process table, so it ends only the steps that we have named. It sends them SIGTERM once the command's
/// group is gone: a supervisor stops its own workers first, and a script would answer the end of one step by starting the next.
struct CommandGuard {
    let process: pid_t
    let pipe: Int32
    /// The orders of the last line that we have begun to write.
    private var orders: GuardOrders?
    /// The rest of that line, for which the pipe had no room.
    private var unwritten: ArraySlice<UInt8> = []

    static let script = """
        # Ends the command if redlock is killed.
        exec >/dev/null 2>&1
        grace=$1
        while read -r line; do orders=$line; done
        [ "$orders" ] || exit
        set -- $orders
        [ "$1" = 0 ] || group=-$1
        has_grace=$2 terminates_steps=$3
        shift 3
        steps=$*
        # A trap also runs if the shell gives up because it cannot fork.
        trap 'kill -s KILL -- $group $steps' EXIT
        terminate() { kill -s TERM -- "$@"; kill -s CONT -- "$@"; }
        if [ "$has_grace" = 1 ] && [ "$grace" != 0.0 ]; then
            terminate $group
            sleep "$grace" &
            while [ "$group$steps" ] && kill -s 0 $!; do
                sleep 0.02
                # Forget whatever has ended, because a stranger may get its number. BusyBox's kill would fail at `--`.
                kill -0 $group || group=
                living=
                for step in $steps; do kill -0 "$step" && living="$living $step"; done
                steps=$living
                if [ -z "$group" ] && [ "$terminates_steps" = 1 ]; then
                    terminate $steps
                    terminates_steps=0
                fi
            done
        fi
        """

    init(process: pid_t, pipe: Int32) {
        self.process = process
        self.pipe = pipe
        _ = fcntl(pipe, F_SETFL, O_NONBLOCK)
    }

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

    /// Gives the guard new orders, and never blocks. If the pipe is full, a later call finishes the line, and then writes its own orders.
    mutating func send(_ newOrders: GuardOrders) {
        writeRest()
        guard unwritten.isEmpty, newOrders != orders else { return }
        orders = newOrders
        unwritten = ArraySlice(newOrders.line.utf8)
        writeRest()
    }

    private mutating func writeRest() {
        guard !unwritten.isEmpty else { return }
        let count = unwritten.withUnsafeBytes { write(pipe, $0.baseAddress, $0.count) }
        guard count >= 0 || errno == EAGAIN else { return }
        unwritten = unwritten.dropFirst(max(count, 0))
        // The pipe has a reader, so the number is still the guard's. A stopped guard would fall behind, and obey stale orders.
        kill(process, SIGCONT)
    }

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
}
