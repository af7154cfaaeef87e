package import RedlockNode

extension RESPValue {
    /// A bulk string.
    static func string(_ text: String) -> RESPValue { .bulk(Array(text.utf8)) }

    /// The reply as a server sends it in RESP2. The client has no such encoder, so tests of its decoder can rely on this one.
    package var encoded: [UInt8] {
        switch self {
        case .status(let text): Array("+\(text)\r\n".utf8)
        case .error(let text): Array("-\(text)\r\n".utf8)
        case .integer(let value): Array(":\(value)\r\n".utf8)
        case .bulk(let bytes): Array("$\(bytes.count)\r\n".utf8) + bytes + Array("\r\n".utf8)
        case .null: Array("$-1\r\n".utf8)
        case .array(let elements): Array("*\(elements.count)\r\n".utf8) + elements.flatMap(\.encoded)
        }
    }
}
