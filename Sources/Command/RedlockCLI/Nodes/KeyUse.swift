import RedlockCore
import RedlockNode

/// What a key is used for, judged by its value and its ttl. `redlock admit` and `redlock doctor` use this to tell locks
/// from the other keys of a server. Pure.
enum KeyUse: Sendable, Hashable {
    /// A lock in this library's format, or a string that may be another library's lock.
    case lock(value: [UInt8])
    /// A lock in its cooldown, which nobody holds.
    case cooldown
    /// The record of a periodic job, which never expires.
    case jobRecord
    /// An application's data, or a key that is gone.
    case other

    private static let jobRecordPrefix = Array("redlock.job ".utf8)

    /// Whether a key's value is the record that `Redlock.every` keeps for a periodic job.
    static func isJobRecord(_ value: [UInt8]) -> Bool { value.starts(with: jobRecordPrefix) }

    /// Judges a string key.
    ///
    /// Every lock expires. Other libraries store values of any form, so a string that expires counts as a lock if it is
    /// under the key prefix. Without a prefix, that would include every session and cache entry, so the string must
    /// then also be as short and as short-lived as a lock.
    ///
    /// - Parameters:
    ///   - ttlMs: the reply to PTTL, which is negative if the key never expires or is gone.
    ///   - longestLock: the longest time for which a node keeps a lock that is held.
    init(key: [UInt8], value: [UInt8], ttlMs: Int64, prefix: String, longestLock: Nanoseconds) {
        if Self.isJobRecord(value) {
            self = .jobRecord
        } else if ttlMs < 0 {
            self = .other
        } else if Cooldown(value: value) != nil {
            self = .cooldown
        } else if Self.hasOurFormat(value) {
            self = .lock(value: value)
        } else if prefix.isEmpty {
            let isLikeLock = value.count <= LockValue.byteLimit && ttlMs <= longestLock.wholeMilliseconds
            self = isLikeLock ? .lock(value: value) : .other
        } else {
            self = key.starts(with: prefix.utf8) ? .lock(value: value) : .other
        }
    }

    var isOurLock: Bool { if case .lock(let value) = self { Self.hasOurFormat(value) } else { false } }

    /// Whether the value is that of a shared lock, or a token with or without a name. A longer hash is neither.
    static func hasOurFormat(_ value: [UInt8]) -> Bool {
        LockValue.isOurs(value) && LockValue(value).token.count <= LockToken.wireLength
    }
}

extension KeyUse {
    /// Reads keys from one node in one pipeline, and judges each.
    ///
    /// Throws if the node refuses to show a key under the prefix. The ACL may well hide other keys.
    static func read(_ keys: [[UInt8]], from node: ConnectedNode, _ deployment: Deployment) async throws(NodeFault)
        -> [KeyUse]
    {
        let replies = try await node.replies(to: keys.flatMap { LockSnapshot.commands(about: $0, .holder) })
        return try keys.enumerated().map { index, key throws(NodeFault) in
            switch replies[2 * index] {
            case .bulk(let value):
                // A string whose ttl the ACL hides may expire at any moment, as a lock would.
                let ttlMs = replies[2 * index + 1].number ?? 0
                return KeyUse(
                    key: key, value: value, ttlMs: ttlMs, prefix: deployment.prefix,
                    longestLock: deployment.longestLock + FailoverTiming.greatestLead)
            case .error(let text) where !text.hasPrefix("WRONGTYPE") && key.starts(with: deployment.prefix.utf8):
                throw NodeFault(errorReply: text, of: node.spelling)
            default: return .other
            }
        }
    }
}
