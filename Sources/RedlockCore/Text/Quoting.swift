/// Writes a user's text, such as a name or a path, for the program that will read it. There is one function for each reader.
package enum Quoting {
    /// The text for a reader of logs. Whatever could end its line, move a cursor or reverse the rest is escaped as in Swift.
    ///
    /// All other characters stay, even backslashes and invisible joiners, so that a search for an ordinary name finds it.
    package static func oneLine(_ text: String) -> String {
        if text.utf8.allSatisfy(printableASCII.contains) { return text }
        return text.unicodeScalars.map { disturbsLine($0) ? swiftEscape($0) : String($0) }.joined()
    }

    /// A name in an error message: on one line, in quotes, and cut after 200 characters.
    package static func inMessage(_ name: String) -> String { "\"\(oneLine(String(name.unicodeScalars.prefix(200))))\"" }

    /// The text as one word for a shell, quoted only if the shell would interpret it. The text must not contain a NUL.
    ///
    /// Invisible characters cannot be copied from a terminal, so they need `$'…'`, which bash, zsh and POSIX.1-2024 have.
    package static func shellWord(_ text: String) -> String {
        // A shell sees a quote even if a combining mark follows it, so scalars are compared, and not characters.
        let scalars = text.unicodeScalars
        // `#` begins a comment, and zsh expands `=ls` to the path of that command.
        if let first = scalars.first, first != "#", first != "=", scalars.allSatisfy(isPlainInShell) { return text }
        if scalars.allSatisfy(\.isVisible) { return "'" + scalars.map { $0 == "'" ? #"'\''"# : String($0) }.joined() + "'" }
        let escaped = scalars.map { scalar in
            if scalar == "'" || scalar == "\\" { return "\\\(scalar)" }
            if scalar.isVisible { return String(scalar) }
            // Octal, because shells disagree on where a hexadecimal escape ends.
            return lineEscapes[scalar] ?? scalar.utf8.map { "\\\($0 >> 6)\($0 >> 3 & 7)\($0 & 7)" }.joined()
        }
        return "$'\(escaped.joined())'"
    }

    /// The bytes as one word for the prompt of redis-cli, or for redis.conf, quoted only if those would interpret it.
    ///
    /// Backticks are escaped too, because they enclose the commands in our messages.
    package static func redisWord(_ bytes: some Collection<UInt8>) -> String {
        func isPlain(_ scalar: Unicode.Scalar) -> Bool { scalar.isVisible && !" \"'`".unicodeScalars.contains(scalar) }
        if let text = String(validating: bytes, as: UTF8.self), !text.isEmpty, text.unicodeScalars.allSatisfy(isPlain) { return text }
        let escaped = bytes.map { byte in
            let scalar = Unicode.Scalar(byte)
            if scalar == "\"" || scalar == "\\" { return "\\\(scalar)" }
            if printableASCII.contains(byte), scalar != "`" { return String(scalar) }
            return "\\x\(String(byte >> 4, radix: 16))\(String(byte & 15, radix: 16))"
        }
        return "\"\(escaped.joined())\""
    }

    /// The text for XML, HTML and SVG, including attribute values in double quotes. Line breaks stay.
    package static func markup(_ text: String) -> String {
        text.unicodeScalars.map { scalar -> String in
            if let entity = entities[scalar] { return entity }
            // XML has no way to write most control characters, U+FFFE or U+FFFF.
            let isForbidden = scalar != "\n" && disturbsLine(scalar) || scalar.properties.isNoncharacterCodePoint
            return isForbidden ? swiftEscape(scalar) : String(scalar)
        }.joined()
    }

    /// Encoded JSON with `\uXXXX` for each invisible character that the encoder has left as it is. A parser reads the same values.
    ///
    /// - Parameter isASCII: whether to escape all other characters outside ASCII too.
    package static func json(_ encoded: String, isASCII: Bool = false) -> String {
        if encoded.utf8.allSatisfy({ $0 < 0x7F }) { return encoded }
        var result = ""
        for scalar in encoded.unicodeScalars {
            // The control characters below the space are the encoder's own layout.
            if scalar.value < 0x7F || !isASCII && scalar.isVisible {
                result.unicodeScalars.append(scalar)
            } else {
                for unit in scalar.utf16 { result += "\\u\(String(0x1_0000 + Int(unit), radix: 16).dropFirst())" }
            }
        }
        return result
    }

    /// The character as an escape in a Swift string: `\n`, `\u{1B}`.
    package static func swiftEscape(_ scalar: Unicode.Scalar) -> String {
        lineEscapes[scalar] ?? "\\u{\(String(scalar.value, radix: 16, uppercase: true))}"
    }

    private static let printableASCII: Range<UInt8> = 0x20..<0x7F
    private static let entities: [Unicode.Scalar: String] = ["&": "&amp;", "<": "&lt;", ">": "&gt;", "\"": "&quot;"]
    private static let lineEscapes: [Unicode.Scalar: String] = ["\n": "\\n", "\r": "\\r", "\t": "\\t"]

    private static func disturbsLine(_ scalar: Unicode.Scalar) -> Bool {
        switch scalar.properties.generalCategory {
        case .control, .lineSeparator, .paragraphSeparator: true
        default: scalar.properties.isBidiControl
        }
    }

    private static func isPlainInShell(_ scalar: Unicode.Scalar) -> Bool {
        switch scalar {
        case "a"..."z", "A"..."Z", "0"..."9", "-", "_", ".", "/", ",", ":", "=", "@", "%", "+", "#": true
        default: !scalar.isASCII && scalar.properties.isAlphabetic
        }
    }
}
