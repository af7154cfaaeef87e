import CommandOutput
import Foundation
import RedlockNode
import Synchronization

/// The pipe from the handler to the main thread.
private let readingEnd = Atomic<Int32>(-1)
private let writingEnd = Atomic<Int32>(-1)

/// Does only what is allowed in a signal handler.
private func relay(_ number: Int32) {
    let saved = errno
    var byte = UInt8(truncatingIfNeeded: number)
    _ = write(writingEnd.load(ordering: .relaxed), &byte, 1)
    errno = saved
}

/// Turns signals into events, in the order in which they come.
///
/// A handler and a pipe instead of blocked signals: it does not matter which threads there are, and nothing is passed on to a
/// command but what was ignored before. There is one relay in a process, for the rest of its life.
enum SignalRelay {
    /// Begins to relay these signals. Those that were ignored at the start stay so, except SIGCHLD, without which no child can be
    /// waited for.
    ///
    /// SIGPIPE is ignored from now on: a killed guard or a closed standard error must not end this process before its command. SwiftNIO
    /// does that on Linux only.
    static func start(_ signals: [Int32]) throws(CommandFailure) {
        var ends: [Int32] = [-1, -1]
        guard pipe(&ends) == 0 else { throw CommandFailure(lacking: "a pipe for signals", errno) }
        for end in ends {
            _ = fcntl(end, F_SETFD, FD_CLOEXEC)
            // A full pipe must not stop the handler: that many signals are not needed.
            _ = fcntl(end, F_SETFL, O_NONBLOCK)
        }
        readingEnd.store(ends[0], ordering: .relaxed)
        writingEnd.store(ends[1], ordering: .relaxed)
        for number in signals where number == SIGCHLD || !InheritedState.atStart.ignoredSignals.contains(number) { signal(number, relay) }
        signal(SIGPIPE, SIG_IGN)
        // Some parents hand down a mask in which signals are blocked.
        var mask = sigset_t()
        sigemptyset(&mask)
        for number in signals { sigaddset(&mask, number) }
        pthread_sigmask(SIG_UNBLOCK, &mask, nil)
    }

    /// Relays them to `receive`, on a thread of its own.
    static func start(_ signals: [Int32], _ receive: @escaping @Sendable (Int32) -> Void) throws(CommandFailure) {
        try start(signals)
        let code = SystemThread.start { while true { wait(for: nil).forEach(receive) } }
        if code != 0 { throw CommandFailure(lacking: "a thread", code) }
    }

    /// Ends ``wait(for:)`` at once.
    static func wake() { relay(0) }

    /// Waits for signals, but not longer than this; nil for no limit.
    static func wait(for span: Duration?) -> [Int32] {
        var state = pollfd(fd: readingEnd.load(ordering: .relaxed), events: Int16(POLLIN), revents: 0)
        // Rounded up, or the last millisecond would be spent in turning.
        let milliseconds = span.map { Int32((min(max($0, .zero), .seconds(3600)) / .milliseconds(1)).rounded(.up)) } ?? -1
        guard poll(&state, 1, milliseconds) > 0 else { return [] }
        var bytes = [UInt8](repeating: 0, count: 256)
        let count = read(state.fd, &bytes, bytes.count)
        return bytes.prefix(max(count, 0)).filter { $0 != 0 }.map(Int32.init)
    }

    /// Stops this process as Ctrl-Z does, and returns when somebody lets it go on.
    ///
    /// The system ignores this, and it returns at once, where no shell could let the process go on: in a process group without a
    /// parent in the same session, and for process 1.
    static func stopProcess(group: Bool) {
        if group {
            // The others first, for nothing runs here after our own stop.
            signal(SIGTSTP, SIG_IGN)
            _ = kill(0, SIGTSTP)
        }
        raiseByDefault(SIGTSTP)
        signal(SIGTSTP, InheritedState.atStart.ignoredSignals.contains(SIGTSTP) ? SIG_IGN : relay)
    }
}
