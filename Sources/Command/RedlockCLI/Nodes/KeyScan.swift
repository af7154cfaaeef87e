import Redlock
import RedlockCore
import RedlockNode

/// Iterates with SCAN over the keys of one node that match a pattern. It skips the library's reserved keys, such as
/// fencing counters.
///
/// Keys that exist during the whole scan are seen once or twice. Keys that appear or disappear may be missed.
struct KeyScan: Sendable {
    let pattern: String
    private var cursor: String? = "0"

    /// The COUNT argument of each SCAN command, small enough that one step hardly delays the server's other clients.
    private static let perStep = 1000

    init(pattern: String) { self.pattern = pattern }

    var hasBegun: Bool { cursor != "0" }
    var isFinished: Bool { cursor == nil }

    /// Returns the next page of keys, which may be empty, or nil after the last one.
    mutating func next(from node: ConnectedNode) async throws(NodeFault) -> [[UInt8]]? {
        guard let cursor else { return nil }
        let reply = try await node.send(["SCAN", cursor, "MATCH", pattern, "COUNT", "\(Self.perStep)"])
        guard case .array(let parts) = reply, parts.count == 2, let next = parts[0].text,
            case .array(let items) = parts[1]
        else {
            throw NodeFault(.protocolViolation, "does not respond to SCAN as Redis does")
        }
        self.cursor = next == "0" ? nil : next
        let keys = items.compactMap { if case .bulk(let key) = $0, !Self.isSkipped(key) { key } else { nil } }
        return node.link.endpoint.voter.map { keys.map($0.translating) } ?? keys
    }

    /// A `RedisFencingGuard` may keep its fences on the same server. They never expire, and nobody must be told to delete them.
    static func isSkipped(_ key: [UInt8]) -> Bool {
        LockKey.isReserved(key) || RedisFencingGuard.fencePrefixes.contains { key.starts(with: $0.utf8) }
    }
}

extension String {
    /// The text as a glob pattern for SCAN and ACL SETUSER, with its wildcards escaped.
    var asPattern: String {
        unicodeScalars.map { "*?[]\\^".unicodeScalars.contains($0) ? "\\\($0)" : "\($0)" }.joined()
    }
}
