import RedlockCore

/// Formatting of durations for people to read.
extension Duration {
    /// The duration in whole milliseconds, rounded down.
    package var milliseconds: Int64 { components.seconds * 1000 + components.attoseconds / 1_000_000_000_000_000 }

    /// The duration in the syntax of a command-line option, rounded down to milliseconds: `250ms`, `12s`.
    package var argument: String { milliseconds % 1000 == 0 ? "\(milliseconds / 1000)s" : "\(milliseconds)ms" }

    /// The duration in at most two units: `450ms`, `8.1s`, `2m 5s`, `3h 12m`, `12d 3h`.
    package var text: String {
        let seconds = milliseconds / 1000
        let tenths = milliseconds % 1000 / 100
        return switch seconds {
        case ..<1: milliseconds == 0 ? "0s" : "\(milliseconds)ms"
        case ..<60: tenths == 0 ? "\(seconds)s" : "\(seconds).\(tenths)s"
        default: TimeText.inTwoUnits(seconds: seconds, names: ["d", "h", "m", "s"])
        }
    }

    /// The duration as a remaining waiting time, rounded up to whole seconds.
    package var countdown: String { Duration.seconds((milliseconds + 999) / 1000).text }

    /// The duration in milliseconds with about three digits, for round-trip times: `0.21 ms`, `12.3 ms`, `340 ms`.
    package var latency: String {
        let hundredths = milliseconds * 100 + components.attoseconds / 10_000_000_000_000 % 100
        return switch hundredths {
        case ..<1000: "\(hundredths / 100).\(hundredths % 100 / 10)\(hundredths % 10) ms"
        case ..<10_000: "\(hundredths / 100).\(hundredths % 100 / 10) ms"
        default: "\(hundredths / 100) ms"
        }
    }
}

/// Makes untrusted text, such as the names of locks and clients, safe to print.
package enum Escaping {
    /// Escapes invisible characters as Swift does (`\n`, `\u{1B}`), so that the text cannot move the cursor, fake a
    /// line or hide anything.
    package static func visible(_ text: String) -> String {
        // Fast path for printable ASCII, which nearly all names are.
        if text.utf8.allSatisfy({ (0x20..<0x7F).contains($0) && $0 != UInt8(ascii: "\\") }) { return text }
        return text.unicodeScalars.map { scalar in
            if scalar == "\\" { return "\\\\" }
            return scalar.isVisible ? String(scalar) : Quoting.swiftEscape(scalar)
        }.joined()
    }

    /// Escapes a name like ``visible(_:)``, and quotes it if it is empty or contains spaces or quotes.
    package static func name(_ text: String) -> String {
        let shown = visible(text)
        let needsQuotes = shown.isEmpty || shown.utf8.contains(where: " \"".utf8.contains)
        return needsQuotes ? "\"\(shown.replacingBytes(of: "\"", with: "\\\""))\"" : shown
    }

    /// Escapes a text that may have several lines, such as an error with a server's log. Later lines are indented, so that none passes
    /// for a line of our own.
    package static func paragraph(_ text: String) -> String {
        text.unicodeScalars.split(separator: "\n", omittingEmptySubsequences: false).map { Quoting.oneLine(String($0)) }
            .joined(separator: "\n    ")
    }

    /// A name in a listing, written so that a shell passes exactly this name to the next command.
    ///
    /// A shell would cut the name at a NUL, and so name another lock. Such a name is escaped as by ``visible(_:)`` first.
    package static func argument(_ name: String) -> String { Quoting.shellWord(name.utf8.contains(0) ? visible(name) : name) }

    /// Decodes bytes as UTF-8, or formats them in hexadecimal if they are not valid UTF-8.
    package static func text(_ bytes: some Collection<UInt8>) -> String {
        String(validating: bytes, as: UTF8.self) ?? "0x\(hexadecimal(bytes))"
    }

    package static func hexadecimal(_ bytes: some Collection<UInt8>) -> String {
        bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }
}
