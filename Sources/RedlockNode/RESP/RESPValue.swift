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

    /// The length of the longest bulk string that can be read. Its framing counts towards the limit of a reply.
    package static let longestBulk = ReplyTape.byteLimit - "$\(ReplyTape.byteLimit)\r\n\r\n".utf8.count
}
