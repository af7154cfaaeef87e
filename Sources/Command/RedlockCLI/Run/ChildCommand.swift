import CChild
@preconcurrency import Foundation

/// The child process that runs under the lock. It has its own process group, so that its descendants can be signalled
/// with it.
struct ChildCommand: Sendable {
    let group: pid_t

    /// Starts a program with our standard input, output and error, and with the signal dispositions that we inherited.
    static func start(
        _ path: [UInt8], _ arguments: [[UInt8]], variables: [String: String?], guardedBy childGuard: CommandGuard?
    ) throws(CommandFailure) -> ChildCommand {
        InheritedState.atStart.hideLaterDescriptors()
        // `child_start` needs a spare element before the argv.
        var arguments = [nil] + strings(arguments)
        var environment = strings(changed(by: variables))
        defer { for string in arguments.dropFirst() + environment { free(string) } }
        // Ignored signals stay ignored, except SIGCHLD, without which the command could not wait for its children.
        let ignored: UInt32 = InheritedState.atStart.ignoredSignals.subtracting([SIGCHLD]).reduce(0) {
            $0 | 1 << UInt32($1)
        }
        var pid: pid_t = 0
        let file = path.map(CChar.init(bitPattern:)) + [0]
        let code = child_start(file, &arguments, &environment, ignored, childGuard?.pipe ?? -1, &pid)
        if [EAGAIN, ENOMEM, EMFILE, ENFILE].contains(code) { throw CommandFailure(lacking: "a process", code) }
        guard code == 0 else { throw ProgramLookup.failure(path, code) }
        return ChildCommand(group: pid)
    }

    /// Allocates a null-terminated array of C strings. The caller frees them.
    private static func strings(_ bytes: [[UInt8]]) -> [UnsafeMutablePointer<CChar>?] {
        bytes.map { strdup($0.map(CChar.init(bitPattern:)) + [0]) } + [nil]
    }

    /// Polls for the child's next change of state: stopped, continued or ended. Returns nil if there is none.
    func change(foreground: @autoclosure () -> RunMachine.Foreground, lockIsValid: @autoclosure () -> Bool)
        -> RunMachine.Event?
    {
        var status: Int32 = 0
        var pid: pid_t
        // We are also the parent of orphans, and must reap them.
        repeat { pid = waitpid(-1, &status, WNOHANG | WUNTRACED | WCONTINUED) } while pid > 0 && pid != group
        guard pid == group else { return nil }
        // Swift cannot import the macros of wait(2). WIFCONTINUED is the first comparison on Linux, and the second on
        // BSD.
        let isContinued = status == 0xFFFF || status == SIGCONT << 8 | 0x7F
        let isStopped = status & 0xFF == 0x7F
        let terminatingSignal = status & 0x7F
        let exitStatusOrStopSignal = (status >> 8) & 0xFF
        if isContinued { return .childContinued(lockIsValid: lockIsValid()) }
        if isStopped { return .childStopped(by: exitStatusOrStopSignal, foreground: foreground()) }
        return .childEnded(
            terminatingSignal == 0 ? .status(exitStatusOrStopSignal) : .signal(terminatingSignal),
            lockIsValid: lockIsValid())
    }

    /// Whether the command ignores SIGTTIN, as `timeout --foreground` does.
    var ignoresSIGTTIN: Bool { ProcessEntry(reading: group)?.dispositions?.ignores(SIGTTIN) == true }

    /// Reads the process table, and returns the signals that have stopped other members of the command's group. Nil stands for a
    /// signal that the system does not tell.
    func stopSignalsOfMembers() -> Set<Int32?> {
        let table = ProcessEntry.readSession() ?? []
        let stopped = table.filter { $0.group == group && $0.pid != group && $0.isStopped }
        return Set(stopped.map(\.stopSignal))
    }

    /// Our environment, byte for byte, with the given variables replaced. A nil value removes a variable.
    private static func changed(by variables: [String: String?]) -> [[UInt8]] {
        let entries: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>? = environ
        let ours = sequence(first: 0) { $0 + 1 }.lazy.map { entries?[$0] }.prefix { $0 != nil }
            .compactMap { entry in entry.map { Array(cString: $0) } }
        let replaced = variables.keys.map { Array("\($0)=".utf8) }
        return ours.filter { entry in !replaced.contains { entry.starts(with: $0) } }
            + variables.sorted { $0.key < $1.key }.compactMap { name, value in value.map { Array("\(name)=\($0)".utf8) }
            }
    }
}
