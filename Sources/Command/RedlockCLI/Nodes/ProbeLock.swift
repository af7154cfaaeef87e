import RedlockCore
import RedlockNode

/// A lock with a random name that is acquired and released on one node, with the commands that clients use.
///
/// Only a real acquisition shows whether a node can vote: it may be out of memory or disk space, or its user may lack
/// an ACL permission.
struct ProbeLock {
    let key: LockKey
    private let token = String(UInt64.random(in: .min ... .max), radix: 16)
    private let usesScripts: Bool

    /// The ttl of the test lock's keys, so that they expire even if the release fails.
    private static let ttlMilliseconds = "1000"

    init(prefix: String, usesScripts: Bool) {
        key = LockKey("\(prefix)redlock.trial:\(token)")
        self.usesScripts = usesScripts
    }

    /// Acquires and releases the test lock on one node, and throws the first error that the node replies.
    func take(on node: ConnectedNode) async throws(NodeFault) {
        for case .error(let text) in try await node.replies(to: commands.map(\.asBytes)) {
            throw NodeFault(errorReply: text, of: node.spelling)
        }
    }

    /// The commands that acquire the lock and then delete its keys.
    var commands: [[String]] {
        guard usesScripts else {
            return [
                ["SET", key.name, token, "NX", "PX", Self.ttlMilliseconds],
                ["SET", key.name, token, "IFEQ", token, "PXAT", "1"],
            ]
        }
        // The fencing hint, its clamp, and the ttl of the counter.
        let fencingArguments = ["0", "0", Self.ttlMilliseconds]
        return [
            ["EVALSHA", LockScripts.acquire.digest, "2", key.name, key.fenceName, token, Self.ttlMilliseconds]
                + fencingArguments,
            ["EVALSHA", LockScripts.release.digest, "1", key.name, token], ["DEL", key.fenceName],
        ]
    }
}
