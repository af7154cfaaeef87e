import CommandOutput
import RedlockCore
import RedlockNode

/// A lock with a random name that is acquired, renewed and released on one node, with the commands that clients use.
///
/// Only a real acquisition shows whether a node can vote: it may be out of memory or disk space, or its user may lack
/// an ACL permission.
struct ProbeLock {
    /// One command of the test.
    struct Step {
        let purpose: ACLPermission.Purpose
        let command: [String]
        /// The commands that its script calls, in a form that changes no other key. Before Redis 7.2, only their denial names a command.
        var calls: [[String]] = []
    }

    /// What a client with this user would experience on the node.
    struct Outcome {
        /// Why a client can't hold a lock.
        var fault: NodeFault?
        /// Whether that is because the user may acquire locks, but may not renew them.
        var deniesRenewal = false
        /// Says that the user may not release locks. The node still votes, because locks expire.
        var releaseWarning: String?
    }

    let key: LockKey
    private let token = String(UInt64.random(in: .min ... .max), radix: 16)
    private let usesScripts: Bool
    private let usesFencing: Bool

    /// The ttl of the test lock's keys, so that they expire even if the release fails.
    private static let ttlMilliseconds = "1000"
    /// Longer than the first ttl, because a renewal writes only if it moves the expiry later.
    private static let renewedTTLMilliseconds = "1001"

    init(prefix: String, usesScripts: Bool, usesFencing: Bool = true) {
        key = LockKey("\(prefix)redlock.trial:\(token)")
        self.usesScripts = usesScripts
        self.usesFencing = usesFencing
    }

    /// Runs all steps on one node. Throws if the lock can't be acquired, or if the node replies with an error that is no denial.
    func take(on node: ConnectedNode) async throws(NodeFault) -> Outcome {
        let steps = steps
        let replies = try await node.replies(to: steps.map(\.command.asBytes))
        for (step, reply) in zip(steps, replies) {
            guard case .error(var text) = reply else { continue }
            guard NodeFault.indicatesDenial(text) else { throw NodeFault(errorReply: text, of: node.spelling) }
            if !reply.isDenial, !step.calls.isEmpty,
                case .error(let named)? = try await node.replies(to: step.calls.map(\.asBytes)).first(where: \.isDenial)
            {
                text = named
            }
            let advice = "(\(NodeFault.safe(text))); `redlock doctor` prints the missing rights"
            switch step.purpose {
            case .renewing: return Outcome(fault: NodeFault(denial: "does not let this user renew locks \(advice)"), deniesRenewal: true)
            case .releasing:
                return Outcome(releaseWarning: "keeps locks until they expire, because this user may not release them \(advice)")
            default: throw NodeFault(errorReply: text, of: node.spelling)
            }
        }
        return Outcome()
    }

    /// The steps that acquire and renew the lock, and then delete its keys.
    var steps: [Step] {
        let set = Step(purpose: .locks, command: ["SET", key.name, token, "NX", "PX", Self.ttlMilliseconds])
        guard usesScripts else { return [set, Step(purpose: .locks, command: ["SET", key.name, token, "IFEQ", token, "PXAT", "1"])] }
        let renew = Step(
            purpose: .renewing, command: ["EVALSHA", LockScripts.extend.digest, "1", key.name, token, Self.renewedTTLMilliseconds],
            calls: [["GET", key.name], ["PTTL", key.name], ["PEXPIRE", key.name, "1"]])
        let release = Step(
            purpose: .releasing, command: ["EVALSHA", LockScripts.release.digest, "1", key.name, token], calls: [["DEL", key.name]])
        guard usesFencing else { return [set, renew, release] }
        // The fencing hint, no floor, the hint's clamp, and the ttl of the counter.
        let fencingArguments = ["0", "", "0", Self.ttlMilliseconds]
        let acquire = Step(
            purpose: .locks,
            command: ["EVALSHA", LockScripts.acquire.digest, "2", key.name, key.fenceName, token, Self.ttlMilliseconds] + fencingArguments,
            calls: [["GET", key.fenceName], ["SET", key.name, token, "XX", "PX", "1"], ["TIME"]])
        return [acquire, renew, release, Step(purpose: .releasing, command: ["DEL", key.fenceName])]
    }
}

extension Deployment {
    /// How often a slow test lock is tried. Clients retry too, so one hiccup of the server or of this machine proves nothing.
    private static let testLockTries = 3

    /// Tries a `ProbeLock` with the clients' settings.
    ///
    /// The outcome also has a fault if the node writes too slowly for clients to count its votes. A `roundTrip` that is too long by
    /// itself is left to `latencyFault`.
    func takeTestLock(on node: ConnectedNode, roundTrip: Nanoseconds) async throws(NodeFault) -> ProbeLock.Outcome {
        // An attempt may also take no more than half of its lock's ttl.
        let limit = min(attemptTimeout, maxTTL / 2)
        let end = BootClock.now() + node.timeout
        var times: [Nanoseconds] = []
        repeat {
            let sent = BootClock.now()
            let outcome = try await ProbeLock(prefix: prefix, usesScripts: usesScripts, usesFencing: usesFencing).take(on: node)
            let time = BootClock.now() - sent
            if time <= limit || latencyFault(roundTrip) != nil || outcome.fault != nil { return outcome }
            times.append(time)
        } while times.count < Self.testLockTries && BootClock.now() < end
        let best = times.min() ?? limit
        let settings = best * 2 > maxTTL ? "attempt-timeout and max-ttl, \(SharedSettings.inAllClients)" : "attempt-timeout"
        let (cause, remedy) = roundTrip > limit ? ("is too far away", "raise") : ("writes too slowly", "check its disk, or raise")
        let fault = NodeFault(
            .unfit,
            "\(cause): a test lock takes \(best.duration.latency), and clients wait \(limit.duration.text) for a vote; "
                + "\(remedy) \(settings)")
        return ProbeLock.Outcome(fault: fault)
    }
}
