import RedlockCore
import RedlockNode

/// The key prefixes of a node's clients, so that a test can name a lock as its code does.
///
/// A client does not send its `keyPrefix`, but the name of its connection has a hash of it. The prefix is the start of the client's
/// first key that has this hash. That also works for clients in other processes.
struct KeyPrefixes {
    private static let longestPrefix = 1_024

    /// The prefixes by their hashes.
    private var known = [KeyPrefixes.hash(of: ""): ""]

    /// The keys that `resource` can mean: the name itself, and the name after each known prefix.
    func keys(of resource: String) -> [LockKey] { known.values.sorted().map { LockKey($0 + resource) } }

    /// The hash of the client's prefix, if `command` names the connection.
    static func hash(announcedBy command: [[UInt8]]) -> String? {
        guard command.count == 3, command[1].elementsEqual("SETNAME".utf8) else { return nil }
        let fields = String(decoding: command[2], as: UTF8.self).split(separator: ";")
        return fields.last { $0.hasPrefix("prefix") }.map { String($0.dropFirst("prefix".count)) }
    }

    /// Looks for the prefix with this hash in the key of `command`.
    ///
    /// - Returns: the prefix, if it is new.
    mutating func learn(hash: String, from command: [[UInt8]]) -> String? {
        guard known[hash] == nil else { return nil }
        let keyIndex = command.first?.starts(with: "EVAL".utf8) == true ? 3 : 1
        guard keyIndex < command.count else { return nil }
        let key = command[keyIndex].prefix(Self.longestPrefix)
        let candidates = key.indices.lazy.map { String(decoding: key[...$0], as: UTF8.self) }
        known[hash] = candidates.first { Self.hash(of: $0) == hash }
        return known[hash]
    }

    private static func hash(of prefix: String) -> String {
        SharedSettings(maxTTL: .zero, drift: DriftBound(), nodes: [], prefix: prefix, quarantines: true).prefix
    }
}
