import RedlockCore
import RedlockNode

/// Reads the keys of one node that match a pattern, a few at a time, with SCAN, and without what is kept beside locks.
///
/// Keys that exist during the whole scan are seen once or twice. Keys that appear or disappear may be missed.
struct KeyScan: Sendable {
    let pattern: String
    /// How many times all keys have been seen.
    private(set) var rounds = 0
    private var cursor: String? = "0"

    /// This takes about a third of a millisecond of an idle server's time.
    private static let perStep = 1000

    init(pattern: String) { self.pattern = pattern }

    /// The next keys, perhaps none this time; nil at the end, and after that the first ones again.
    mutating func next(from node: VisitedNode) async throws(NodeFault) -> [[UInt8]]? {
        guard let cursor else {
            self.cursor = "0"
            return nil
        }
        let reply = try await node.ask(["SCAN", cursor, "MATCH", pattern, "COUNT", "\(Self.perStep)"])
        guard case .array(let parts) = reply, parts.count == 2, let next = parts[0].text, case .array(let items) = parts[1] else {
            throw NodeFault(.protocolViolation, "does not answer SCAN as Redis does")
        }
        self.cursor = next == "0" ? nil : next
        if next == "0" { rounds += 1 }
        return items.compactMap { if case .bulk(let key) = $0, !LockKey.isReserved(key) { key } else { nil } }
    }
}

extension String {
    /// A pattern for SCAN and ACL SETUSER that only this text matches.
    var asPattern: String { unicodeScalars.map { "*?[]\\^".unicodeScalars.contains($0) ? "\\\($0)" : "\($0)" }.joined() }
}
