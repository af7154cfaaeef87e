import RedlockCore

/// What hiredis' reader found, as a flat list in the order of the bytes.
///
/// hiredis' own reply objects need an allocation each, and a hostile server can make it allocate for a billion elements. The tape
/// is reused and limited to `byteLimit` bytes and `tokenLimit` tokens.
final class ReplyTape {
    enum Kind: UInt8 { case status, error, integer, bulk, null, array }

    struct Token {
        var kind: Kind
        /// The integer, or the number of bytes or elements.
        var value: Int64
        /// Where the bytes of a string begin.
        var offset: Int

        /// Whether it has bytes.
        var isString: Bool { kind == .status || kind == .error || kind == .bulk }
    }

    static let byteLimit = 8 << 20
    static let tokenLimit = 1 << 20

    @exclusivity(unchecked) private(set) var tokens: ContiguousArray<Token> = []
    @exclusivity(unchecked) private var bytes: ContiguousArray<UInt8> = []
    /// The reader has stopped at a type that RESP2 does not have.
    var hasRESP3 = false

    func clear() {
        // Most replies are one number. For these, `removeAll` would take longer than reading them.
        while tokens.popLast() != nil {}
        if !bytes.isEmpty { bytes.removeAll(keepingCapacity: true) }
    }

    /// `append` returns false if the reply is larger than the tape allows.
    func append(_ kind: Kind, value: Int64) -> Bool {
        guard tokens.count < Self.tokenLimit, kind != .array || value <= Int64(Self.tokenLimit) else { return false }
        tokens.append(Token(kind: kind, value: value, offset: bytes.count))
        return true
    }

    func append(_ kind: Kind, text: UnsafeRawBufferPointer) -> Bool {
        guard tokens.count < Self.tokenLimit, bytes.count + text.count <= Self.byteLimit else { return false }
        tokens.append(Token(kind: kind, value: Int64(text.count), offset: bytes.count))
        bytes.append(contentsOf: text)
        return true
    }

    /// The first token of the reply: all of it, unless it is an array.
    var head: Token? { tokens.first }

    /// Whether the bytes of `token` are exactly `text`.
    func isText(_ token: Token, _ text: StaticString) -> Bool {
        token.value == text.utf8CodeUnitCount && hasPrefix(token, text)
    }

    func hasPrefix(_ token: Token, _ text: StaticString) -> Bool {
        guard token.isString, token.value >= text.utf8CodeUnitCount else { return false }
        return text.withUTF8Buffer { text in text.indices.allSatisfy { bytes[token.offset + $0] == text[$0] } }
    }

    /// The text of `token`. It is empty for numbers, arrays and nil.
    func text(_ token: Token) -> String {
        guard token.isString else { return "" }
        return String(decoding: bytes[token.offset..<token.offset + Int(token.value)], as: UTF8.self)
    }

    /// Whether the bytes of `token` are these.
    func isText(_ token: Token, _ text: [UInt8]) -> Bool {
        token.isString && bytes[token.offset..<token.offset + Int(token.value)].elementsEqual(text)
    }

    /// The answer to TIME, since 1970; nil if it is something else.
    var time: Nanoseconds? {
        guard tokens.count == 3, tokens[0].kind == .array, let seconds = number(tokens[1]), let microseconds = number(tokens[2]) else {
            return nil
        }
        return .seconds(seconds) + Nanoseconds(1_000) * microseconds
    }

    /// A number that was sent as text, without making a string of it.
    private func number(_ token: Token) -> Int64? {
        guard token.kind == .bulk, (1...18).contains(token.value) else { return nil }
        var number: Int64 = 0
        for digit in bytes[token.offset..<token.offset + Int(token.value)] {
            guard (0x30...0x39).contains(digit) else { return nil }
            number = number * 10 + Int64(digit & 0xF)
        }
        return number
    }

    func value() -> RESPValue {
        var position = 0
        return value(at: &position)
    }

    private func value(at position: inout Int) -> RESPValue {
        guard position < tokens.count else { return .null }
        let token = tokens[position]
        position += 1
        switch token.kind {
        case .status: return .status(text(token))
        case .error: return .error(text(token))
        case .integer: return .integer(token.value)
        case .bulk: return .bulk(Array(bytes[token.offset..<token.offset + Int(token.value)]))
        case .null: return .null
        case .array: return .array((0..<max(token.value, 0)).map { _ in value(at: &position) })
        }
    }
}
