import RedlockCore

/// Reads a lock's name back from a table, which may have quoted, escaped and shortened it. Pure.
enum ListedName {
    /// A glob pattern for the names that a table shows as `text`; nil if only `text` itself is shown so.
    static func pattern(for text: String) -> String? {
        let unquoted = text.wholeMatch(of: /"(.+)"/.matchingSemantics(.unicodeScalar)).map { String($0.1) } ?? text
        let name = unquoted.replacing(/\\(?:u\{([0-9A-F]{1,6})\}|([nrt"\\]))/.matchingSemantics(.unicodeScalar)) { escape -> String in
            if let letter = escape.2 { return ["n": "\n", "r": "\r", "t": "\t"][letter] ?? String(letter) }
            let scalar = escape.1.flatMap { UInt32($0, radix: 16) }.flatMap(Unicode.Scalar.init)
            return scalar.map { String($0) } ?? String(escape.0)
        }
        let pattern = name.asPattern.replacingBytes(of: "…", with: "*")
        return pattern.hasSameBytes(as: text.asPattern) ? nil : pattern
    }
}
