/// The value of a lock's key: the token that proves ownership, then a space and the holder's name if it has one.
///
/// Nodes compare the whole value, so the name never decides who holds a lock. Values of other libraries have another form and no
/// name.
package struct LockValue: Hashable, Sendable {
    /// The token part of the value. Anyone who knows it can release the lock, so it must never be shown.
    package let token: ArraySlice<UInt8>
    /// The holder's name. Anyone can write anything here, so escape it before showing it.
    package let name: String?

    /// The maximum length of a holder's name, in bytes.
    package static let nameLimit = 128
    /// The longest value that this library writes, in bytes.
    package static let byteLimit = LockToken.wireLength + 1 + nameLimit

    /// The value of a lock's key while the lock is held in shared mode.
    package static let shared = Array("redlock.shared".utf8)

    /// Whether a key's value has a format that this library writes.
    package static func isOurs(_ value: [UInt8]) -> Bool {
        if value == shared { return true }
        return value.count >= LockToken.wireLength && value.prefix(LockToken.wireLength).allSatisfy(isDigit)
    }

    /// An FNV-1a hash that distinguishes the values of different holders. It is never 0, which stands for "no key".
    package static func hash(_ value: [UInt8]) -> UInt64 { value.withUnsafeBufferPointer(fnv1a) | 1 }

    private static let separator = UInt8(ascii: " ")

    package init(_ bytes: [UInt8]) {
        let token = bytes.prefix(LockToken.wireLength)
        let rest = bytes.dropFirst(LockToken.wireLength)
        guard (2...1 + Self.nameLimit).contains(rest.count), rest.first == Self.separator, token.allSatisfy(Self.isDigit),
            let name = String(validating: rest.dropFirst(), as: UTF8.self)
        else {
            self.token = bytes[...]
            self.name = nil
            return
        }
        self.token = token
        self.name = name
    }

    /// The bytes that follow the token in a key's value: a space and the holder's name, or nothing without a name.
    package static func suffix(_ name: String?) -> [UInt8] {
        name.map { [separator] + Array($0.utf8) } ?? []
    }

    /// Validates a holder's name, and returns what is wrong with it; nil if it is valid.
    package static func fault(ofName name: String) -> String? {
        if name.isEmpty { return "is empty" }
        if name.utf8.count > nameLimit { return "has \(name.utf8.count) bytes; at most \(nameLimit) are possible" }
        if !name.unicodeScalars.allSatisfy(\.isVisible) { return "has a character that is not printable" }
        return nil
    }

    private static func isDigit(_ byte: UInt8) -> Bool {
        (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte) || (UInt8(ascii: "a")...UInt8(ascii: "f")).contains(byte)
    }
}

extension Unicode.Scalar {
    /// Whether the character can be shown as it is: not a control character, not invisible, not one that reverses the text, and no
    /// unusual space.
    package var isVisible: Bool {
        switch properties.generalCategory {
        case .control, .format, .surrogate, .privateUse, .unassigned, .lineSeparator, .paragraphSeparator: false
        case .spaceSeparator: self == " "
        default: true
        }
    }
}
