import CommandOutput
import Foundation
import RedlockCore

/// Writes results to standard output. A failed write ends the subcommand with ``ExitStatus/output``.
enum StandardOutput {
    static func write(_ lines: [String]) throws(CommandFailure) { try write(text: lines.map { $0 + "\n" }.joined()) }

    static func write(text: String) throws(CommandFailure) {
        do { try Terminal.output.write(text) } catch {
            throw CommandFailure(
                ExitStatus.output, "cannot write to standard output: \(String(cString: strerror(error.code.rawValue)))")
        }
    }

    /// Redraws the terminal with these lines, starting at the top, and clears the rest of the screen.
    static func writeInPlace(_ lines: [String]) throws(CommandFailure) {
        // Clear each line before writing it. Clearing afterwards would erase the last character of a full-width line.
        let shown = lines.prefix(Terminal.output.size.rows).map { "\u{1B}[2K" + $0 }
        try write(text: "\u{1B}[H\(shown.joined(separator: "\n"))\u{1B}[J")
    }
}

/// Prints the messages of `redlock` itself, with a prefix that distinguishes them from a child command's output.
enum StandardError {
    /// Prints one line. Write errors are ignored, so the program continues if standard error is closed.
    static func log(_ message: String) { try? Terminal.error.write("redlock: \(Quoting.oneLine(message))\n") }
}

/// Opens /dev/null on each closed standard descriptor. Otherwise the first socket could become standard output, and a
/// node would receive our tables.
///
/// Each is opened in the wrong direction, so reading the input and writing the output still fail, as they should.
func openStandardDescriptors() {
    for number: Int32 in 0...2 where fcntl(number, F_GETFD) == -1 && errno == EBADF {
        // `open` returns the lowest free descriptor, which is the closed one.
        _ = open("/dev/null", number == 0 ? O_WRONLY : O_RDONLY)
    }
}
