/// The value of a lock's key: the token that proves ownership, then a space and the holder's name if it has one.
///
/// Nodes compare the whole value, so the name never decides who holds a lock. Values of other libraries have another form and no
/// name.
package struct LockValue: Hashable, Sendable {
    /// Proves ownership, so it must not be shown.
    package let token: ArraySlice<UInt8>
    /// The holder's name. Anyone can write anything here, so escape it before showing it.
    package let name: String?

    /// The longest name, in bytes.
    package static let nameLimit = 128
    /// The longest value that this library writes, in bytes.
    package static let byteLimit = LockToken.wireLength + 1 + nameLimit

    /// What a key has that several clients share.
    package static let shared = Array("redlock.shared".utf8)

    /// Whether this library has written the value.
    package static func isOurs(_ value: [UInt8]) -> Bool {
        value == shared || value.count >= LockToken.wireLength && value.prefix(LockToken.wireLength).allSatisfy(isDigit)
    }

    /// Tells the values of different holders apart; never 0.
    package static func hash(_ value: [UInt8]) -> UInt64 {
        value.reduce(0xCBF2_9CE4_8422_2325) { ($0 ^ UInt64($1)) &* 0x0000_0100_0000_01B3 } | 1
    }

    private static let separator = UInt8(ascii: " ")

    package init(_ bytes: [UInt8]) {
        let (token, rest) = (bytes.prefix(LockToken.wireLength), bytes.dropFirst(LockToken.wireLength))
        guard (2...1 + Self.nameLimit).contains(rest.count), rest.first == Self.separator, token.allSatisfy(Self.isDigit),
            let name = String(validating: rest.dropFirst(), as: UTF8.self)
        else {
            (self.token, self.name) = (bytes[...], nil)
            return
        }
        (self.token, self.name) = (token, name)
    }

    /// What follows the token on the wire.
    package static func suffix(_ name: String?) -> [UInt8] {
        name.map { [separator] + Array($0.utf8) } ?? []
    }

    /// Why this is not a valid holder's name; nil if it is one.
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
