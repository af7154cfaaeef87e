import CChild
@preconcurrency import Foundation

/// The process that runs under the lock, as the child of its ``CommandGuard``. It has its own process group, so that its descendants can
/// be signalled with it.
struct ChildCommand: Sendable {
    let commandGuard: CommandGuard

    var group: pid_t { child_command(commandGuard.run) }

    /// Starts a program with our standard input, output and error, and with the signal dispositions that we inherited.
    ///
    /// - Parameter needsLock: false if the guard is to let the program outlive the lock.
    static func start(_ path: [UInt8], _ arguments: [[UInt8]], variables: [String: String?], needsLock: Bool, orders: child_orders)
        throws(CommandFailure) -> ChildCommand
    {
        InheritedState.atStart.hideLaterDescriptors()
        // `child_start` needs a spare element before the argv.
        var arguments = [nil] + strings(arguments)
        var variables = variables
        // This variable would say that the whole command is under nohup, although only `redlock` is.
        if ProcessInfo.processInfo.environment["_"]?.hasSuffix("/nohup") == true { variables.updateValue(nil, forKey: "_") }
        var environment = strings(changed(by: variables))
        defer { for string in arguments.dropFirst() + environment { free(string) } }
        // Ignored signals stay ignored, except SIGCHLD, without which the command could not wait for its children.
        let ignored: UInt32 = InheritedState.atStart.ignoredSignals.subtracting([SIGCHLD]).reduce(0) {
            $0 | 1 << UInt32($1)
        }
        var run: OpaquePointer?
        let file = path.map(CChar.init(bitPattern:)) + [0]
        let code = child_start(file, &arguments, &environment, ignored, needsLock, orders, &run)
        if [EAGAIN, ENOMEM, EMFILE, ENFILE].contains(code) { throw CommandFailure(lacking: "a process", code) }
        if code == ENOLCK {
            throw CommandFailure(ExitStatus.lost, "the command has not started, because this process stalled and lost the lock")
        }
        guard code == 0, let run else { throw ProgramLookup.failure(path, code) }
        return ChildCommand(commandGuard: CommandGuard(run: run))
    }

    /// Allocates a null-terminated array of C strings. The caller frees them.
    private static func strings(_ bytes: [[UInt8]]) -> [UnsafeMutablePointer<CChar>?] {
        bytes.map { strdup($0.map(CChar.init(bitPattern:)) + [0]) } + [nil]
    }

    /// Polls for the child's next change of state: stopped, continued or ended. Returns nil if there is none.
    func change(foreground: @autoclosure () -> RunMachine.Foreground, lockIsValid: @autoclosure () -> Bool)
        -> RunMachine.Event?
    {
        let bits = child_take_status(commandGuard.run)
        guard bits >= 0 else { return nil }
        let status = WaitStatus(bits)
        if let end = status.end { return .childEnded(end, lockIsValid: lockIsValid()) }
        if let number = status.stopSignal { return .childStopped(by: number, foreground: foreground()) }
        return .childContinued(lockIsValid: lockIsValid())
    }

    /// Whether the command ignores SIGTTIN, as `timeout --foreground` does.
    var ignoresSIGTTIN: Bool { ProcessEntry(reading: group)?.dispositions?.ignores(SIGTTIN) == true }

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
