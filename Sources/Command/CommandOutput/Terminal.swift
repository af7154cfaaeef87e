package import Foundation
import Synchronization

/// Standard output or standard error, with the capabilities of the terminal behind it, if there is one.
package struct Terminal: Sendable {
    package static let output = Terminal(STDOUT_FILENO)
    package static let error = Terminal(STDERR_FILENO)

    private let descriptor: Int32
    /// Whether text can be redrawn in place: the output is a terminal, and TERM is not `dumb`.
    package let isLive: Bool
    /// Whether colours are used: on a live terminal, unless NO_COLOR is set (no-color.org).
    package let hasColours: Bool

    /// A text style. The raw value is the parameter of its ANSI escape sequence.
    package enum Style: String, Sendable {
        case bold = "1", faint = "2", reversed = "7", red = "1;31", green = "32", yellow = "33"
    }

    init(
        _ descriptor: Int32, isTerminal: Bool? = nil,
        _ environment: [String: String] = ProcessInfo.processInfo.environment
    ) {
        self.descriptor = descriptor
        isLive = isTerminal ?? (isatty(descriptor) == 1) && environment["TERM"] ?? "dumb" != "dumb"
        hasColours = isLive && (environment["NO_COLOR"] ?? "").isEmpty
    }

    /// The size of the terminal window, or 80 by 24 if the output is not a terminal.
    package var size: (columns: Int, rows: Int) {
        var size = winsize()
        guard ioctl(descriptor, UInt(TIOCGWINSZ), &size) == 0, size.ws_col > 0, size.ws_row > 0 else { return (80, 24) }
        return (Int(size.ws_col), Int(size.ws_row))
    }

    /// Wraps the text in ANSI escape sequences if colours are in use. Pad the text first, because the sequences would
    /// count as columns.
    package func styled(_ text: String, _ style: Style?) -> String {
        guard let style, hasColours, !text.isEmpty else { return text }
        return "\u{1B}[\(style.rawValue)m\(text)\u{1B}[0m"
    }

    /// Writes the whole text, in one system call if possible.
    ///
    /// If the reader of standard output has gone, the process dies by SIGPIPE, even if that signal is ignored.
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

/// A progress message that is redrawn in place on the last line of a terminal. Other outputs do not show it.
package final class ProgressLine: Sendable {
    private let terminal: Terminal
    private let state = Mutex((text: "", next: ContinuousClock.now))

    package init(on terminal: Terminal = .error) { self.terminal = terminal }

    /// Replaces the progress message.
    ///
    /// - Parameter interval: for how long further calls are ignored, to limit the rate of redrawing.
    package func show(_ text: @autoclosure () -> String, atMostEvery interval: Duration = .zero) {
        guard terminal.isLive else { return }
        state.withLock { state in
            guard state.next <= .now else { return }
            state = (text(), .now + interval)
            write(Self.drawn(state.text))
        }
    }

    /// Prints a permanent line above the progress message.
    package func say(_ line: String) {
        state.withLock { state in write((state.text.isEmpty ? "" : "\r\u{1B}[K") + line + "\n" + Self.drawn(state.text))
        }
    }

    /// Erases the progress message.
    package func end() {
        state.withLock { state in
            if !state.text.isEmpty { write("\r\u{1B}[K") }
            state = ("", .now)
        }
    }

    /// The escape sequences that draw the message. Line wrapping is off, so that a narrow terminal truncates it.
    private static func drawn(_ text: String) -> String { text.isEmpty ? "" : "\r\u{1B}[?7l\(text)\u{1B}[K\u{1B}[?7h" }

    /// Writes text to the terminal, and ignores write errors: the work should continue even if its progress cannot
    /// be shown.
    private func write(_ text: String) { try? terminal.write(text) }
}

/// Ends this process by a signal, so that its parent sees the signal instead of a status.
package func endBySignal(_ number: Int32) -> Never {
    raiseByDefault(number)
    exit(128 + number)
}

/// Raises a signal on this thread with its default action, even if it was handled, ignored or blocked.
package func raiseByDefault(_ number: Int32) {
    signal(number, SIG_DFL)
    var signals = sigset_t()
    sigemptyset(&signals)
    sigaddset(&signals, number)
    pthread_sigmask(SIG_UNBLOCK, &signals, nil)
    raise(number)
}
