package import Foundation
import Synchronization

/// An output of this program, and what it can show.
package struct Terminal: Sendable {
    package static let output = Terminal(STDOUT_FILENO)
    package static let error = Terminal(STDERR_FILENO)

    private let descriptor: Int32
    /// Whether text can be replaced in place: this is a terminal, and not a dumb one.
    package let isLive: Bool
    /// True for a live terminal, unless NO_COLOR is set (no-color.org).
    package let hasColours: Bool

    package enum Style: String, Sendable {
        case bold = "1", faint = "2", reversed = "7", red = "1;31", green = "32", yellow = "33"
    }

    init(_ descriptor: Int32, isTerminal: Bool? = nil, _ environment: [String: String] = ProcessInfo.processInfo.environment) {
        self.descriptor = descriptor
        isLive = isTerminal ?? (isatty(descriptor) == 1) && environment["TERM"] ?? "dumb" != "dumb"
        hasColours = isLive && (environment["NO_COLOR"] ?? "").isEmpty
    }

    /// 80 by 24 if this isn't a terminal.
    package var size: (columns: Int, rows: Int) {
        var size = winsize()
        guard ioctl(descriptor, UInt(TIOCGWINSZ), &size) == 0, size.ws_col > 0, size.ws_row > 0 else { return (80, 24) }
        return (Int(size.ws_col), Int(size.ws_row))
    }

    /// Align columns first, because this adds characters.
    package func styled(_ text: String, _ style: Style?) -> String {
        guard let style, hasColours, !text.isEmpty else { return text }
        return "\u{1B}[\(style.rawValue)m\(text)\u{1B}[0m"
    }

    /// Writes all of the text, in one piece if possible.
    ///
    /// If nobody reads standard output any more, the process ends as by SIGPIPE, also if that signal is ignored.
    package func write(_ text: String) throws(POSIXError) {
        var bytes = Array(text.utf8)[...]
        while !bytes.isEmpty {
            let written = bytes.withUnsafeBytes { Foundation.write(descriptor, $0.baseAddress, $0.count) }
            if written > 0 {
                bytes = bytes.dropFirst(written)
                continue
            }
            switch errno {
            case EINTR: continue
            case EAGAIN:
                // The shell may have left a terminal or a pipe non-blocking.
                var state = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
                poll(&state, 1, -1)
            case EPIPE where descriptor == STDOUT_FILENO: endBySignal(SIGPIPE)
            case let code: throw POSIXError(POSIXErrorCode(rawValue: code) ?? .EIO)
            }
        }
    }
}

/// A last line that changes in place on a terminal. Elsewhere it is left out.
package final class ProgressLine: Sendable {
    private let terminal: Terminal
    private let state = Mutex((text: "", next: ContinuousClock.now))

    package init(on terminal: Terminal = .error) { self.terminal = terminal }

    /// - Parameter interval: ignores further texts for this long.
    package func show(_ text: @autoclosure () -> String, atMostEvery interval: Duration = .zero) {
        guard terminal.isLive else { return }
        state.withLock { state in
            guard state.next <= .now else { return }
            state = (text(), .now + interval)
            write(Self.drawn(state.text))
        }
    }

    /// Writes a line that stays, above the one that changes.
    package func say(_ line: String) {
        state.withLock { state in write((state.text.isEmpty ? "" : "\r\u{1B}[K") + line + "\n" + Self.drawn(state.text)) }
    }

    package func end() {
        state.withLock { state in
            if !state.text.isEmpty { write("\r\u{1B}[K") }
            state = ("", .now)
        }
    }

    /// Without wrapping, so that a narrow terminal cuts the line off.
    private static func drawn(_ text: String) -> String { text.isEmpty ? "" : "\r\u{1B}[?7l\(text)\u{1B}[K\u{1B}[?7h" }

    /// The work goes on if nobody can see it.
    private func write(_ text: String) { try? terminal.write(text) }
}

/// Ends this process by a signal, so that its parent sees the signal instead of a status.
package func endBySignal(_ number: Int32) -> Never {
    raiseByDefault(number)
    exit(128 + number)
}

/// Sends this thread a signal that does what it does in a program without handlers.
package func raiseByDefault(_ number: Int32) {
    signal(number, SIG_DFL)
    var signals = sigset_t()
    sigemptyset(&signals)
    sigaddset(&signals, number)
    pthread_sigmask(SIG_UNBLOCK, &signals, nil)
    raise(number)
}
