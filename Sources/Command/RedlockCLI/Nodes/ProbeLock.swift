import CommandOutput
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
    private let usesFencing: Bool

    /// The ttl of the test lock's keys, so that they expire even if the release fails.
    private static let ttlMilliseconds = "1000"

    init(prefix: String, usesScripts: Bool, usesFencing: Bool = true) {
        key = LockKey("\(prefix)redlock.trial:\(token)")
        self.usesScripts = usesScripts
        self.usesFencing = usesFencing
    }

    /// Acquires and releases the test lock on one node, and throws the first error that the node replies.
    func take(on node: ConnectedNode) async throws(NodeFault) {
        for case .error(let text) in try await node.replies(to: commands.map(\.asBytes)) {
            throw NodeFault(errorReply: text, of: node.spelling)
        }
    }

    /// The commands that acquire the lock and then delete its keys.
    var commands: [[String]] {
        let set = ["SET", key.name, token, "NX", "PX", Self.ttlMilliseconds]
        guard usesScripts else { return [set, ["SET", key.name, token, "IFEQ", token, "PXAT", "1"]] }
        let release = ["EVALSHA", LockScripts.release.digest, "1", key.name, token]
        guard usesFencing else { return [set, release] }
        // The fencing hint, its clamp, and the ttl of the counter.
        let fencingArguments = ["0", "0", Self.ttlMilliseconds]
        return [
            ["EVALSHA", LockScripts.acquire.digest, "2", key.name, key.fenceName, token, Self.ttlMilliseconds]
                + fencingArguments,
            release, ["DEL", key.fenceName],
        ]
    }
}

extension Deployment {
    /// How often a slow test lock is tried. Clients retry too, so one hiccup of the server or of this machine proves nothing.
    private static let testLockTries = 3

    /// Acquires and releases a test lock with the clients' settings, and throws the first error that the node replies.
    ///
    /// - Returns: the fault of a node that writes too slowly for clients to count its votes. A `roundTrip` that is too long by itself
    ///   is left to `latencyFault`.
    func takeTestLock(on node: ConnectedNode, roundTrip: Nanoseconds) async throws(NodeFault) -> NodeFault? {
        // An attempt may also take no more than half of its lock's ttl.
        let limit = min(attemptTimeout, maxTTL / 2)
        let end = BootClock.now() + node.timeout
        var times: [Nanoseconds] = []
        repeat {
            let sent = BootClock.now()
            try await ProbeLock(prefix: prefix, usesScripts: usesScripts, usesFencing: usesFencing).take(on: node)
            let time = BootClock.now() - sent
            if time <= limit || latencyFault(roundTrip) != nil { return nil }
            times.append(time)
        } while times.count < Self.testLockTries && BootClock.now() < end
        let best = times.min() ?? limit
        let settings = best * 2 > maxTTL ? "attempt-timeout and max-ttl, \(SharedSettings.inAllClients)" : "attempt-timeout"
        let (cause, remedy) = roundTrip > limit ? ("is too far away", "raise") : ("writes too slowly", "check its disk, or raise")
        return NodeFault(
            .unfit,
            "\(cause): a test lock takes \(best.duration.latency), and clients wait \(limit.duration.text) for a vote; "
                + "\(remedy) \(settings)")
    }
}
