/// A lock's key with `*` in place of its numbers and UUIDs. `orders/41` and `orders/42` most likely guard the same code, so the harness
/// tests and reports them as one.
struct LockPattern: Hashable, Sendable {
    /// Shorter runs of hexadecimal digits and hyphens may be words.
    private static let shortestIdentifier = 16

    let text: String

    init(_ key: String) {
        var text = ""
        var rest = key[...]
        while let first = rest.first {
            let identifier = rest.prefix { $0.isHexDigit || $0 == "-" }
            let isIdentifier = first != "-" && identifier.count >= Self.shortestIdentifier
            let variable = isIdentifier ? identifier : rest.prefix(while: \.isNumber)
            text.append(variable.isEmpty ? first : "*")
            rest = rest.dropFirst(max(variable.count, 1))
        }
        self.text = text
    }
}
