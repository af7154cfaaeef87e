import Foundation

/// A child process that never outlives this process, and that is controlled by lines on its standard input.
///
/// The child's process group is killed, even if it is paused, when this process ends or this object is released.
package final class GuardedProcess: Sendable {
    private let child: ChildProcess
    private let input: FileHandle

    /// Waits for one line before it executes the program, which gives ``ProcessGuard`` time to register the child. If
    /// this process dies earlier, the shell reads end-of-file and exits.
    private static let startGate = #"read -r word && exec "$0" "$@" 2>&1"#

    /// Starts a program in a minimal environment plus `variables`, and appends its output and errors to the file `log`.
    package convenience init(_ path: String, _ arguments: [String], variables: [String: String] = [:], log: String) throws {
        try self.init(path, arguments, environment: Program.environment.merging(variables) { $1 }, output: .log(log)) { _ in }
    }

    /// - Parameter willReap: called with the process ID after the child has ended, which counts as running until this returns.
    init(
        _ path: String, _ arguments: [String], environment: [String: String], output: ChildProcess.Stream,
        willReap: @escaping @Sendable (Int32) -> Void
    ) throws {
        let processGuard = try ProcessGuard.shared.get()
        let pipe = Pipe.closedOnExec()
        var registration: Result<Void, any Error> = .success(())
        child = try ChildProcess(
            "/bin/sh", ["-c", Self.startGate, path] + arguments, environment: environment,
            input: .pipe(pipe), output: output, errors: .null, startsSession: true,
            didStart: { pid in registration = Result { try processGuard.register(pid) } },
            willReap: { pid in
                willReap(pid)
                processGuard.unregister(pid)
            })
        input = pipe.fileHandleForWriting
        try registration.get()
        tell("go")
    }

    deinit { child.signalGroup(SIGKILL) }

    /// The child's process ID. The child leads its own session, so Ctrl-C in a terminal does not reach it.
    package var pid: Int32 { child.pid }

    /// Whether the child has not ended yet. A paused child counts as running.
    package var isRunning: Bool { child.termination == nil }

    package var termination: ChildProcess.Termination? { child.termination }

    /// The child's exit code, or nil if it is running or was killed by a signal.
    package var exitCode: Int32? {
        guard case .exited(let code) = child.termination else { return nil }
        return code
    }

    /// Writes a line to the child's standard input. Returns false if the child has ended.
    @discardableResult package func tell(_ line: String) -> Bool {
        (try? input.write(contentsOf: Data("\(line)\n".utf8))) != nil
    }

    func closeInput() { try? input.close() }

    /// Pauses the child (SIGSTOP). The child has stopped executing when this method returns.
    package func pause() { child.pause() }

    package func resume() { child.signalGroup(SIGCONT) }

    /// Kills the child's process group (SIGKILL), and waits until the child has ended.
    package func kill() async { await BlockingQueue().run { self.killAndWait() } }

    /// Waits until the child has ended, and returns false if `seconds` pass first. With nil, there is no timeout.
    package func waitUntilGone(seconds: Double?) async -> Bool {
        await BlockingQueue().run { self.blockUntilGone(seconds: seconds) }
    }

    /// The blocking form of ``kill()``.
    func killAndWait() {
        child.signalGroup(SIGKILL)
        child.wait()
    }

    /// The blocking form of ``waitUntilGone(seconds:)``.
    func blockUntilGone(seconds: Double?) -> Bool {
        if let seconds { return child.wait(seconds: seconds) != nil }
        child.wait()
        return true
    }
}
