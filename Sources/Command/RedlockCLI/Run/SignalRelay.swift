import CommandOutput
import Foundation
import RedlockNode
import Synchronization

/// The ends of the pipe that carries signal numbers from the handler to the waiting thread.
private let readingEnd = Atomic<Int32>(-1)
private let writingEnd = Atomic<Int32>(-1)

/// The signal handler. It makes only async-signal-safe calls.
private func relay(_ number: Int32) {
    let saved = errno
    var byte = UInt8(truncatingIfNeeded: number)
    _ = write(writingEnd.load(ordering: .relaxed), &byte, 1)
    errno = saved
}

/// Turns signals into events, in order of arrival, through a handler that writes to a pipe.
///
/// Unlike blocking the signals, this works whichever threads exist, and leaves no signal mask for the command to
/// inherit. A process has one relay, which is never stopped.
enum SignalRelay {
    private static let pipeCapacity = 65_536

    /// Installs a handler that writes each of these signals to a pipe, from which they are read as events. Signals
    /// that were ignored at launch stay ignored, except SIGCHLD, which is needed to wait for children.
    ///
    /// SIGPIPE is ignored from here on: writing to a closed standard error must not end this process before its
    /// command. SwiftNIO ignores it only on Linux.
    static func start(_ signals: [Int32]) throws(CommandFailure) {
        var ends: [Int32] = [-1, -1]
        guard pipe(&ends) == 0 else { throw CommandFailure(lacking: "a pipe for signals", errno) }
        for end in ends {
            _ = fcntl(end, F_SETFD, FD_CLOEXEC)
            // The handler must never block. If the pipe is full, further signals can be dropped.
            _ = fcntl(end, F_SETFL, O_NONBLOCK)
        }
        readingEnd.store(ends[0], ordering: .relaxed)
        writingEnd.store(ends[1], ordering: .relaxed)
        for number in signals where number == SIGCHLD || !InheritedState.atStart.ignoredSignals.contains(number) {
            signal(number, relay)
        }
        signal(SIGPIPE, SIG_IGN)
        // The parent may have left these signals blocked.
        var mask = sigset_t()
        sigemptyset(&mask)
        for number in signals { sigaddset(&mask, number) }
        pthread_sigmask(SIG_UNBLOCK, &mask, nil)
    }

    /// Starts relaying the signals to `receive`, which is called on a dedicated thread.
    static func start(_ signals: [Int32], _ receive: @escaping @Sendable (Int32) -> Void) throws(CommandFailure) {
        try start(signals)
        let code = SystemThread.start { while true { wait(for: nil).forEach(receive) } }
        if code != 0 { throw CommandFailure(lacking: "a thread", code) }
    }

    /// Makes ``wait(for:)`` return at once.
    static func wake() { relay(0) }

    /// Waits for signals and returns their numbers. `span` is the timeout, or nil to wait indefinitely.
    ///
    /// A signal that has arrived several times is returned once, in its last place, so that a flood cannot keep the caller from its timers.
    static func wait(for span: Duration?) -> [Int32] {
        var state = pollfd(fd: readingEnd.load(ordering: .relaxed), events: Int16(POLLIN), revents: 0)
        // Round up, or the caller would spin during the last millisecond.
        let milliseconds =
            span.map { Int32((min(max($0, .zero), .seconds(3600)) / .milliseconds(1)).rounded(.up)) } ?? -1
        guard poll(&state, 1, milliseconds) > 0 else { return [] }
        let bytes = [UInt8](unsafeUninitializedCapacity: pipeCapacity) { buffer, count in
            count = max(read(state.fd, buffer.baseAddress, buffer.count), 0)
        }
        var seen: Set<UInt8> = [0]
        return bytes.reversed().filter { seen.insert($0).inserted }.reversed().map(Int32.init)
    }

    /// Suspends this process as the terminal does, by SIGTSTP, SIGTTIN or SIGTTOU, and returns when it is resumed. With `group`, the
    /// whole process group is suspended.
    ///
    /// Returns at once where no shell could resume the process, because the system then ignores these signals: in an
    /// orphaned process group, and for process 1.
    static func stopProcess(by number: Int32 = SIGTSTP, group: Bool) {
        if group {
            // One call stops all. With two, the group could be resumed between them, and we would stay stopped.
            signal(number, SIG_DFL)
            _ = kill(0, number)
        } else {
            raiseByDefault(number)
        }
        signal(number, InheritedState.atStart.ignoredSignals.contains(number) ? SIG_IGN : relay)
    }

    /// Lets `body` write to the terminal or change it from the background, for which our whole process group would otherwise get SIGTTOU.
    static func withoutTerminalStop<Value>(_ body: () -> Value) -> Value {
        var blocked = sigset_t()
        var before = sigset_t()
        sigemptyset(&blocked)
        sigaddset(&blocked, SIGTTOU)
        pthread_sigmask(SIG_BLOCK, &blocked, &before)
        defer { pthread_sigmask(SIG_SETMASK, &before, nil) }
        return body()
    }
}
