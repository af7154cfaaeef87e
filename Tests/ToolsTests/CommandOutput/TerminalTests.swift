import Foundation
import TestSupport
import Testing

@testable import CommandOutput

@Suite(.takesTurns) struct TerminalTests {
    /// Captures what `body` writes to an output that is, or is not, treated as a terminal.
    private func written(toTerminal isTerminal: Bool = true, _ body: (Terminal) throws -> Void) throws -> String {
        let pipe = Pipe()
        try body(Terminal(pipe.fileHandleForWriting.fileDescriptor, isTerminal: isTerminal, ["TERM": "xterm"]))
        try pipe.fileHandleForWriting.close()
        return String(decoding: try pipe.fileHandleForReading.readToEnd() ?? Data(), as: UTF8.self)
    }

    @Test func `a dumb terminal gets plain text, and NO_COLOR disables only the colours`() {
        let usual = Terminal(1, isTerminal: true, ["TERM": "xterm", "NO_COLOR": ""])
        #expect(usual.isLive && usual.styled("x", .green) == "\u{1B}[32mx\u{1B}[0m" && usual.styled("x", nil) == "x")
        let plain = Terminal(1, isTerminal: true, ["TERM": "xterm", "NO_COLOR": "1"])
        #expect(plain.isLive && plain.styled("x", .green) == "x")
        for environment in [["TERM": "dumb"], [:]] { #expect(!Terminal(1, isTerminal: true, environment).isLive) }
    }

    @Test func `permanent lines are printed above the progress line`() throws {
        let text = try written { terminal in
            let progress = ProgressLine(on: terminal)
            progress.show("1 of 3", atMostEvery: .seconds(3600))
            progress.show("2 of 3")
            progress.say("found")
            progress.end()
            progress.say("done")
        }
        let line = "\r\u{1B}[?7l1 of 3\u{1B}[K\u{1B}[?7h"
        #expect(text == "\(line)\r\u{1B}[Kfound\n\(line)\r\u{1B}[Kdone\n")
    }

    @Test func `without a terminal, only the permanent lines are written`() throws {
        let text = try written(toTerminal: false) { terminal in
            let progress = ProgressLine(on: terminal)
            progress.show("1 of 3")
            progress.say("found")
            progress.end()
        }
        #expect(text == "found\n")
    }

    @Test func `the whole text is written to a full non-blocking pipe`() async throws {
        let pipe = Pipe()
        let descriptor = pipe.fileHandleForWriting.fileDescriptor
        _ = fcntl(descriptor, F_SETFL, O_NONBLOCK)
        let text = String(repeating: "x", count: 1 << 20)
        let writing = Task.detached {
            try Terminal(descriptor).write(text)
            try pipe.fileHandleForWriting.close()
        }
        #expect(try pipe.fileHandleForReading.readToEnd()?.count == text.count)
        try await writing.value
    }
}
