/// A reply of a Redis server as a value that owns its bytes, for plain commands and handshakes. Votes are read directly
/// from the `ReplyTape`, which avoids this copy.
package enum RESPValue: Hashable, Sendable {
    case status(String)
    case error(String)
    case integer(Int64)
    case bulk([UInt8])
    case null
    case array([RESPValue])

    /// The text of a status or of a bulk string; nil for other replies, and for bytes that are not UTF-8.
    package var text: String? {
        switch self {
        case .status(let text): text
        case .bulk(let bytes): String(validating: bytes, as: UTF8.self)
        default: nil
        }
    }

    package var items: [RESPValue]? { if case .array(let items) = self { items } else { nil } }

    package var number: Int64? { if case .integer(let number) = self { number } else { text.flatMap { Int64($0) } } }

    /// A flat array reply as pairs: members with their scores, or fields with their values.
    package var pairs: [([UInt8], RESPValue)]? {
        guard let items else { return nil }
        return stride(from: 0, to: items.count - 1, by: 2).compactMap { index in
            if case .bulk(let first) = items[index] { (first, items[index + 1]) } else { nil }
        }
    }

    /// The length of the longest bulk string that can be read. Its framing counts towards the limit of a reply.
    package static let longestBulk = ReplyTape.byteLimit - "$\(ReplyTape.byteLimit)\r\n\r\n".utf8.count
}
