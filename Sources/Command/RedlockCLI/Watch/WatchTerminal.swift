import CommandOutput
import Foundation

/// Switches the terminal into and out of full-screen mode: the alternate screen, without echo, line buffering or
/// cursor.
struct WatchTerminal: Sendable {
    /// The terminal's original modes. They are saved only once, because after Ctrl-Z the current modes may still be
    /// ours.
    private let modes: termios

    /// Fails unless standard input and standard output are both capable terminals.
    init?() {
        var modes = termios()
        guard Terminal.output.isLive, tcgetattr(0, &modes) == 0 else { return nil }
        self.modes = modes
    }

    /// Enters full-screen mode. Ctrl-C and Ctrl-Z still generate signals.
    func enter() throws(CommandFailure) {
        var raw = modes
        raw.c_lflag &= ~tcflag_t(ICANON | ECHO)
        tcsetattr(0, TCSADRAIN, &raw)
        // Alternate screen, hide the cursor, no line wrapping, clear.
        try StandardOutput.write(text: "\u{1B}[?1049h\u{1B}[?25l\u{1B}[?7l\u{1B}[2J")
    }

    /// Restores the terminal's modes and its normal screen.
    func leave() {
        var modes = modes
        tcsetattr(0, TCSANOW, &modes)
        try? StandardOutput.write(text: "\u{1B}[?7h\u{1B}[?25h\u{1B}[?1049l")
    }

    /// Reads key presses on a dedicated thread until the input ends.
    func readKeys(_ receive: @escaping @Sendable ([TerminalKey]) -> Void) {
        Thread.detachNewThread {
            var chunk = [UInt8](repeating: 0, count: 256)
            while true {
                let count = read(0, &chunk, chunk.count)
                if count < 0 && errno == EINTR { continue }
                guard count > 0 else { return }
                receive(TerminalKey.keys(in: chunk.prefix(count)))
            }
        }
    }
}

enum TerminalKey: Sendable, Hashable {
    case character(Character)
    case up, down, enter, escape, backspace

    /// Decodes the bytes of one read from the terminal. Escape sequences other than the up and down arrows are dropped.
    static func keys(in bytes: some Collection<UInt8>) -> [TerminalKey] {
        String(decoding: bytes, as: UTF8.self).matches(of: /\u{1B}[\[O][0-?]*([@-~])|[\s\S]/).compactMap { match in
            if let finalByte = match.output.1 {
                switch finalByte {
                case "A": return .up
                case "B": return .down
                default: return nil
                }
            }
            switch match.output.0.first {
            case "\u{1B}": return .escape
            case "\u{8}", "\u{7F}": return .backspace
            case let key? where key.isNewline: return .enter
            case let key? where key >= " " && key != "\u{FFFD}": return .character(key)
            default: return nil
            }
        }
    }
}
