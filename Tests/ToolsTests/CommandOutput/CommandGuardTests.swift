import CChild
import Foundation
import TestSupport
import Testing

@testable import RedlockCLI

/// The guard of `redlock run`. Linux and macOS differ here, and these tests need no servers, so that both run them.
@Suite(.takesTurns, .timeLimit(.minutes(3))) struct CommandGuardTests {
    @Test func `at its deadline, the guard kills a command and a step that ignore SIGTERM`() async {
        // Runs in a separate process, which becomes the parent of orphans.
        await #expect(processExitsWith: .success) {
            let arguments = ["bash", "-c", "trap '' TERM; set -m; sleep 600 & wait"].map { Array($0.utf8) }
            var orders = child_orders(deadline: child_now() + 600_000, grace: 100, spares_nohup: false, listener: 0)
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
