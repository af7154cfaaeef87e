import CChild
import Foundation
import TestSupport
import Testing

@testable import RedlockCLI

/// The guard of `redlock run`. Linux and macOS differ here, and these tests need no servers, so that both run them.
@Suite(.takesTurns, .timeLimit(.minutes(3))) struct CommandGuardTests {
    /// Ends once its step has left the session, which makes the step an orphan.
    static let leavingStep = #"setsid sleep 100 & until [ "$(ps -o sid= -p $!)" -eq $! ]; do sleep 0.05; done"#

    @Test func `at its deadline, the guard kills a command and a step that ignore SIGTERM`() async {
        // Runs in a separate process, which becomes the parent of orphans.
        await #expect(processExitsWith: .success) {
            let arguments = ["bash", "-c", "trap '' TERM; set -m; sleep 600 & wait"].map { Array($0.utf8) }
            var orders = child_orders(
                deadline: child_now() + 600_000, grace: 100, spares_nohup: false, has_exited_by_itself: false, listener: 0)
            let command = try ChildCommand.start(Array("/bin/bash".utf8), arguments, variables: [:], needsLock: true, orders: orders)
            let work = CommandWork(of: command)
            try await eventually("a step") { work.read().processes.contains { $0.group != command.group } }
            let pids = work.read().processes.map(\.pid)
            #expect(!command.commandGuard.hasActed)
            orders.deadline = child_now() + 200
            command.commandGuard.give(orders)
            try await eventually("the end of the work") { try ProcessTable.alive(among: pids).isEmpty }
            #expect(command.commandGuard.hasActed)
        }
    }

    /// Programs under nohup are spared all the time in an interactive shell, whose exit may still be the answer to Ctrl-C.
    @Test(.enabled(if: FileManager.default.fileExists(atPath: "/proc/self"), "needs Linux"))
    func `an orphan of an exited command stays claimable until the guard hears why it has exited`() async {
        await #expect(processExitsWith: .success) {
            let arguments = ["bash", "-c", CommandGuardTests.leavingStep].map { Array($0.utf8) }
            let orders = child_orders(
                deadline: child_now() + 600_000, grace: 100, spares_nohup: true, has_exited_by_itself: false, listener: 0)
            let command = try ChildCommand.start(Array("/bin/bash".utf8), arguments, variables: [:], needsLock: true, orders: orders)
            var work = CommandWork(of: command)
            try await eventually("the end of the command") { command.commandGuard.finalDispositions != nil }
            try await Task.sleep(for: CommandGuard.settlingTime)
            work.claim()
            #expect(work.read().processes.count == 1)
            _ = work.signal(SIGKILL)
        }
    }

    @Test(.enabled(if: FileManager.default.fileExists(atPath: "/proc/self"), "needs Linux"))
    func `an orphan stays claimable if background work leaves it after a claim`() async {
        await #expect(processExitsWith: .success) {
            let arguments = ["bash", "-c", "(sleep 600; \(CommandGuardTests.leavingStep)) 2>/dev/null &"].map { Array($0.utf8) }
            let orders = child_orders(
                deadline: child_now() + 600_000, grace: 100, spares_nohup: true, has_exited_by_itself: true, listener: 0)
            let command = try ChildCommand.start(Array("/bin/bash".utf8), arguments, variables: [:], needsLock: true, orders: orders)
            var work = CommandWork(of: command)
            func pause() -> pid_t? { work.read().processes.first { $0.name == "sleep" }?.pid }
            try await eventually("the pause of the background work") { command.commandGuard.finalDispositions != nil && pause() != nil }
            work.claim()
            kill(try #require(pause()), SIGKILL)
            try await eventually("the end of the background work") { work.read().isEmpty }
            try await Task.sleep(for: CommandGuard.settlingTime)
            work.claim()
            #expect(work.read().processes.count == 1)
            _ = work.signal(SIGKILL)
        }
    }

    @Test func `a flood of signals is handled once, in the order of the last arrivals`() async {
        await #expect(processExitsWith: .success) {
            try SignalRelay.start([SIGUSR1, SIGCHLD, SIGWINCH])
            raise(SIGUSR1)
            raise(SIGWINCH)
            for _ in 0..<3000 { raise(SIGCHLD) }
            raise(SIGUSR1)
            #expect(SignalRelay.wait(for: .zero) == [SIGWINCH, SIGCHLD, SIGUSR1])
        }
    }

    @Test func `a message to a closed pipe does not end redlock`() async {
        await #expect(processExitsWith: .success) {
            // As on macOS, where SwiftNIO leaves the signal alone.
            signal(SIGPIPE, SIG_DFL)
            var signals = sigset_t()
            sigemptyset(&signals)
            sigaddset(&signals, SIGPIPE)
            pthread_sigmask(SIG_UNBLOCK, &signals, nil)
            try SignalRelay.start([SIGCHLD])
            let pipe = Pipe()
            try pipe.fileHandleForReading.close()
            #expect(write(pipe.fileHandleForWriting.fileDescriptor, "message", 7) == -1)
            withExtendedLifetime(pipe) {}
        }
    }
}
