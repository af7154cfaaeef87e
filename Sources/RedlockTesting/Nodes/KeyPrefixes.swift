import RedlockCore
import RedlockNode

/// The key prefixes of a node's clients, which let a test name a lock without its prefix, as the tested code does.
///
/// A client does not send its `keyPrefix`, but its connection name contains a hash of it. So the node hashes each
/// leading part of the client's keys until one matches: `s`, `sh`, … `shop:` for the key `shop:stock`. This also works
/// for clients in other processes.
struct KeyPrefixes {
    /// The longest key prefix, in bytes, that a test node can detect in a client's keys.
    private static let longestPrefix = 1_024

    /// The prefixes found so far, by hash. The empty prefix is always known.
    private var known = [KeyPrefixes.hash(of: ""): ""]

    /// The keys that `resource` can mean: the name itself, and the name after each known prefix.
    func keys(of resource: String) -> [LockKey] { known.values.sorted().map { LockKey($0 + resource) } }

    /// Extracts the hash of the client's key prefix from a `CLIENT SETNAME` command. Returns nil for other commands.
    static func hash(announcedBy command: [[UInt8]]) -> String? {
        guard command.count == 3, command[1].elementsEqual("SETNAME".utf8) else { return nil }
        let fields = String(decoding: command[2], as: UTF8.self).split(separator: ";")
        return fields.last { $0.hasPrefix("prefix") }.map { String($0.dropFirst("prefix".count)) }
    }

    /// Finds a client's key prefix by hashing each leading part of the first key in `command` until one matches
    /// `hash`, and remembers it.
    ///
    /// - Returns: the prefix, or nil if it was already known or is not in this key.
    mutating func learn(hash: String, from command: [[UInt8]]) -> String? {
        guard known[hash] == nil else { return nil }
        // The first key follows the command's name, or in `EVAL` and `EVALSHA` the script and the number of keys.
        let keyIndex = command.first?.starts(with: "EVAL".utf8) == true ? 3 : 1
        guard keyIndex < command.count else { return nil }
        let key = command[keyIndex].prefix(Self.longestPrefix)
        let candidates = key.indices.lazy.map { String(decoding: key[...$0], as: UTF8.self) }
        known[hash] = candidates.first { Self.hash(of: $0) == hash }
        return known[hash]
    }

    /// Hashes a prefix exactly as a client does for its connection name.
    private static func hash(of prefix: String) -> String {
        SharedSettings(maxTTL: .zero, drift: DriftBound(), nodes: [], prefix: prefix, quarantines: true).prefix
    }
}
