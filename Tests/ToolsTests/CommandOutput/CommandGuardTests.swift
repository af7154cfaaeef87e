import Foundation
import RedisServers
import TestSupport
import Testing

@testable import RedlockCLI

/// The pipe to the guard of `redlock run`. Linux and macOS differ here, and these tests need no servers, so that both
/// run them.
@Suite(.takesTurns) struct CommandGuardTests {
    @Test func `a guard is gone when its end of the pipe is closed, and not before`() async {
        // Runs in a separate process, because the children of other tests would inherit the pipe.
        await #expect(processExitsWith: .success) {
            let pipe = Pipe()
            let commandGuard = CommandGuard(process: 0, pipe: pipe.fileHandleForWriting.fileDescriptor)
            #expect(!commandGuard.isGone)
            try pipe.fileHandleForReading.close()
            #expect(commandGuard.isGone)
            withExtendedLifetime(pipe) {}
        }
    }

    @Test func `a full pipe holds up nobody, and the guard gets whole lines and the latest orders`() async {
        await #expect(processExitsWith: .success) {
            let pipe = Pipe()
            var commandGuard = CommandGuard(process: getpid(), pipe: pipe.fileHandleForWriting.fileDescriptor)
            let large = GuardOrders(group: 7, steps: Array(100_000..<130_000))
            let latest = GuardOrders(group: 7, hasGrace: false, steps: [-8])
            commandGuard.send(large)
            commandGuard.send(GuardOrders(group: 7, steps: [9]))
            var received = Data()
            while received.count < large.line.utf8.count + latest.line.utf8.count {
                commandGuard.send(latest)
                received += pipe.fileHandleForReading.availableData
            }
            let isRight = received == Data((large.line + "7 0 1 -8\n").utf8)
            #expect(isRight)
        }
    }

    @Test func `a guard obeys the last complete line, even if it was stopped`() async {
        await #expect(processExitsWith: .success) {
            let step = try ChildProcess("/bin/sleep", ["60"])
            let stranger = try ChildProcess("/bin/sleep", ["60"])
            var commandGuard = try CommandGuard.start(grace: .zero)
            kill(commandGuard.process, SIGSTOP)
            commandGuard.send(GuardOrders(steps: [stranger.pid]))
            commandGuard.send(GuardOrders(steps: [step.pid]))
            let partial = String(GuardOrders(steps: [stranger.pid]).line.dropLast())
            _ = write(commandGuard.pipe, partial, partial.utf8.count)
            close(commandGuard.pipe)
            #expect(step.wait().status == 128 + SIGKILL)
            commandGuard.reap()
            stranger.signal(SIGUSR1)
            #expect(stranger.wait().status == 128 + SIGUSR1)
        }
    }

    /// BusyBox is the /bin/sh of Alpine.
    private static let shells = [["dash"], ["bash", "--posix"], ["busybox", "sh"]].filter { (try? RedisServers.Program($0[0])) != nil }

    @Test(arguments: shells) func `in each shell, the guard kills a command and a step that outlast the grace`(shell: [String]) async throws
    {
        // SIGUSR1 ends whatever the guard has left.
        let scene = """
            set -m
            trap '' TERM
            sleep 60 & command=$!
            sleep 60 & step=$!
            echo "$command 1 1 -$step" | "$@"
            kill -s USR1 $command $step
            wait $command; first=$?
            wait $step; echo "statuses $first $?"
            """
        let output = try await RedisServers.Program("bash").run(
            ["-c", scene, "scene"] + shell + ["-c", CommandGuard.script, "guard", "0.2"], seconds: 60)
        #expect(output.contains("statuses 137 137"))
    }

    @Test func `a message to a guard that was killed does not end redlock`() async {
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
            var commandGuard = CommandGuard(process: 0, pipe: pipe.fileHandleForWriting.fileDescriptor)
            commandGuard.send(GuardOrders(hasGrace: false))
            withExtendedLifetime(pipe) {}
        }
    }
}
