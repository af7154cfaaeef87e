import RedlockCore
import RedlockNode

extension Redlock {
    /// The name that identifies a client as a lock's holder in operator tools.
    ///
    /// `redlock inspect`, `list` and `watch` show this name for both holders and waiters. The name is informational
    /// only, and has no effect on locking.
    ///
    /// > Important: Anyone who can read a lock's key can see the name, and anyone who can write the key can forge it.
    ///
    /// ```swift
    /// configuration.holderName = .process("billing")  // billing@web-3:4711
    /// ```
    public struct HolderName: Sendable, Hashable, ExpressibleByStringLiteral, CustomStringConvertible {
        /// The text of the name. It must be 1 to 128 bytes of printable UTF-8, which `Redlock.init` validates.
        public let text: String

        /// Creates a holder name from any text. `Redlock.init` validates it.
        public init(_ text: String) { self.text = text }

        /// Creates a holder name from a string literal.
        public init(stringLiteral text: String) { self.text = text }
    }
}

extension HolderName {
    /// Creates a holder name that identifies this process: `label@host:pid`, or `host:pid` without a label.
    ///
    /// The result is always valid, because unprintable characters are replaced with `?` and a long label is truncated.
    ///
    /// - Parameter label: A label for the process, such as the name of your service.
    public static func process(_ label: String? = nil) -> HolderName {
        let hostAndPID = printable(System.hostName, atMost: 64) + ":\(System.processID)"
        let bytesLeftForLabel = LockValue.nameLimit - hostAndPID.utf8.count - "@".utf8.count
        let label = label.map { printable($0, atMost: bytesLeftForLabel) } ?? ""
        return HolderName(label.isEmpty ? hostAndPID : "\(label)@\(hostAndPID)")
    }

    /// The holder name as text.
    public var description: String { text }

    /// Returns `text` with `?` for each invisible character, truncated to at most `limit` bytes of UTF-8.
    private static func printable(_ text: String, atMost limit: Int) -> String {
        var result = ""
        for scalar in text.unicodeScalars {
            let shown = scalar.isVisible ? scalar : "?"
            guard result.utf8.count + UTF8.width(shown) <= limit else { break }
            result.unicodeScalars.append(shown)
        }
        return result
    }
}
