import CommandOutput
import RedlockCore

/// The other names that our output shows as a given text, because it has quoted, escaped or shortened them. Pure.
enum ListedName: Equatable {
    /// Quotes and escapes can be undone, which leaves only these names. There are none for an ordinary text.
    case oneOf([[UInt8]])
    /// A glob pattern for a name that has been shortened.
    case matching(String)

    init(_ text: String) {
        if text.unicodeScalars.first == "'" || text.unicodeScalars.first == "$" {
            // dash does not know `$'…'`, and removes only its quotes.
            let words = [text, "$'\(String(text.unicodeScalars.dropFirst()))'"]
            self = .oneOf(words.flatMap(Self.names(writtenAs:)).map { Array($0.utf8) })
        } else if let digits = text.wholeMatch(of: /0x((?:[0-9a-f]{2})+)/)?.1 {
            let bytes = digits.matches(of: /../).compactMap { UInt8($0.0, radix: 16) }
            // Only a name that is not UTF-8 is shown in hexadecimal.
            self = .oneOf(Escaping.text(bytes) == text ? [bytes] : [])
        } else {
            self.init(inTable: text)
        }
    }

    /// Reads a name that `Escaping.name` has written, and that a table may have shortened.
    init(inTable text: String) {
        let unquoted = text.wholeMatch(of: /"(.+)"/.matchingSemantics(.unicodeScalar)).map { String($0.1) } ?? text
        let name = Self.unescaping(unquoted)
        if name.unicodeScalars.contains("…") {
            self = .matching(name.asPattern.replacingBytes(of: "…", with: "*"))
        } else {
            self = .oneOf(name.hasSameBytes(as: text) ? [] : [Array(name.utf8)])
        }
    }

    /// Undoes `Escaping.argument`, which escapes a name with a NUL before it quotes the name.
    private static func names(writtenAs word: String) -> [String] {
        let name = unquoting(word)
        return [name, unescaping(name)].distinctNames.filter { Escaping.argument($0).hasSameBytes(as: word) }
    }

    /// Undoes `Quoting.shellWord` for a word in `'…'` or `$'…'`. The result for any other text means nothing.
    private static func unquoting(_ word: String) -> String {
        guard word.unicodeScalars.first == "$" else {
            return String(word.unicodeScalars.dropFirst().dropLast()).replacingBytes(of: #"'\''"#, with: "'")
        }
        let quoted = String(word.unicodeScalars.dropFirst(2).dropLast())
        return quoted.replacing(/(?:\\[0-3][0-7]{2})+|\\([nrt'\\])/.matchingSemantics(.unicodeScalar)) { escape -> String in
            if let letter = escape.1 { return character(escapedAs: letter) }
            let bytes = escape.0.unicodeScalars.split(separator: "\\").compactMap { UInt8(String($0), radix: 8) }
            return String(decoding: bytes, as: UTF8.self)
        }
    }

    /// Undoes the escapes of `Escaping.name`.
    private static func unescaping(_ text: String) -> String {
        text.replacing(/\\(?:u\{([0-9A-F]{1,6})\}|([nrt"\\]))/.matchingSemantics(.unicodeScalar)) { escape -> String in
            if let letter = escape.2 { return character(escapedAs: letter) }
            let scalar = escape.1.flatMap { UInt32($0, radix: 16) }.flatMap(Unicode.Scalar.init)
            return scalar.map { String($0) } ?? String(escape.0)
        }
    }

    private static func character(escapedAs letter: Substring) -> String { ["n": "\n", "r": "\r", "t": "\t"][letter] ?? String(letter) }
}
