import ArgumentParser
import CommandOutput
import Foundation
import RedisServers
import RedlockCore
import RedlockNode
import Synchronization

/// Lets every command end early, and report what it has found, at Ctrl-C, SIGTERM or a closed terminal. A second signal ends the
/// process at once, with the status 128 plus the signal's number. In `test`, a watchdog process then still stops the servers and the
/// copies, as it does after SIGKILL. `verdict.json` says `unknown`, unless the harness had already found a crash, a copy that ignored
/// SIGTERM or a failed check.
enum Interruption {
    private static let names = [SIGINT: "SIGINT", SIGTERM: "SIGTERM", SIGHUP: "SIGHUP"]
    /// The first signal, or 0.
    private static let first = Atomic<Int32>(0)
    /// When the first signal came, in nanoseconds of the `BootClock`, or 0.
    private static let firstAt = Atomic<Int64>(0)

    private static var number: Int32 { first.load(ordering: .relaxed) }

    static var hasCome: Bool { number != 0 }
    static var signalName: String? { names[number] }
    /// How a verdict names the signal, if one has come.
    static var remark: String? { signalName.map { "interrupted by \($0)" } }
    /// The status of a program that the signal has killed.
    static var exitCode: ExitCode? { hasCome ? ExitCode(128 + number) : nil }

    /// Handles the signals from now on. One that is ignored, as under `nohup`, stays ignored.
    static func watch() {
        // The handler must not be the first to use these.
        _ = (hasCome, firstAt.load(ordering: .relaxed), BootClock.now())
        for number in names.keys where !isIgnored(number) {
            signal(number) { Interruption.receive($0) }
        }
    }

    /// Whether a signal repeats the first one, as those of `timeout` and of a closing terminal do. Only a person is quick on purpose,
    /// and only with Ctrl-C.
    static func isEcho(_ number: Int32, afterMilliseconds delay: Int64) -> Bool { delay < (number == SIGINT ? 200 : 1_000) }

    /// Whether a child may have ended with this status because the signal went to all processes, as at a container's shutdown.
    static func explains(_ end: ChildProcess.Termination) -> Bool { end.status == exitCode?.rawValue }

    /// Ends a command. If a signal has cut it short, says so, and fails with the signal's status unless the command has its own.
    static func end(with code: ExitCode?, isCutShort: Bool) throws(ExitCode) {
        fflush(nil)
        if isCutShort, let remark { try? Terminal.error.write("redlock-chaos: \(remark)\n") }
        if let code, code != .success { throw code }
        if isCutShort, let exitCode { throw exitCode }
    }

    /// Runs work that cannot be stopped, or returns nil as soon as a signal comes. The work then ends with this process.
    static func abandoning<Value: Sendable>(_ work: @escaping @Sendable () async throws -> Value) async throws -> Value? {
        if hasCome { return nil }
        let isDone = Atomic(false)
        let task = Task {
            defer { isDone.store(true, ordering: .relaxed) }
            return try await work()
        }
        while !isDone.load(ordering: .relaxed) {
            if hasCome { return nil }
            try await Task.sleep(for: .milliseconds(20))
        }
        return try await task.value
    }

    /// Like `abandoning`, for a computation. That gets its own thread, because it could keep all others from seeing the signal.
    static func abandoningComputation<Value: Sendable>(_ work: @escaping @Sendable () -> Value) async -> Value? {
        try? await abandoning { await BlockingQueue().run(work) }
    }

    private static func receive(_ number: Int32) {
        let now = BootClock.now().nanoseconds
        let (isFirst, earlier) = firstAt.compareExchange(expected: 0, desired: now, ordering: .relaxed)
        if isFirst { return first.store(number, ordering: .relaxed) }
        if !isEcho(number, afterMilliseconds: (now - earlier) / 1_000_000) { _exit(128 + number) }
    }

    private static func isIgnored(_ number: Int32) -> Bool {
        var action = sigaction()
        sigaction(number, nil, &action)
        // Each system has its own name for the handler, but all put it first, and give SIG_IGN the value 1.
        return withUnsafeBytes(of: action) { $0.load(as: Int.self) } == 1
    }
}
