import CommandOutput
import RedlockCore
import RedlockNode

/// Deletes a lock on all nodes concurrently, for `redlock release`.
enum LockRemoval {
    /// The result of the deletion on one node.
    struct Outcome: Sendable, Hashable {
        /// What the node stored for the lock before it was deleted or, if nothing was deleted, what the node stores
        /// now. A node that did not answer may still have deleted the lock.
        let state: LockSnapshot.State
        var isReleased = false
    }

    /// Deletes the lock on the nodes where it has this token, as its holder would. For a shared lock, only this
    /// client's share ends.
    ///
    /// The stored value is the token followed by the holder's name, so the full value is read first.
    static func release(_ key: LockKey, token: [UInt8], _ deployment: Deployment) async -> [Outcome] {
        await remove(key, deployment) { _, seen in
            let isShared = seen.token == LockValue.shared
            let values = isShared ? seen.sharing : seen.token.map { [$0] } ?? []
            let value = values.first { LockValue($0).token.elementsEqual(token) } ?? token
            let script = isShared ? LockScripts.releaseShared : LockScripts.release
            return ["EVALSHA", script.digest, "1", key.name].asBytes + [value]
        }
    }

    /// Force-releases a lock: deletes on each node the value that the operator was shown, unless it has changed
    /// since.
    ///
    /// The script also stores a marker that keeps the holder from restoring the lock, and raises the fencing counters
    /// to at least `fence`, if that is given.
    static func forceRelease(
        _ key: LockKey, seen before: [LockSnapshot], raising fence: UInt64?, _ deployment: Deployment
    ) async -> [Outcome] {
        // The marker names the most common value on every node, including nodes that have lost the key. A holder needs it
        // most. That of a cooldown only keeps `redlock jobs --import` from bringing it back.
        let holders = before.filter { $0.state.cooldown == nil }.compactMap(\.token)
        let values = holders.isEmpty ? before.compactMap(\.token) : holders
        let nodesByValue = Dictionary(grouping: values, by: \.self)
        let holder = nodesByValue.max { $0.value.count < $1.value.count }?.key ?? []
        let keys = fence == nil ? ["1", key.name] : ["2", key.name, key.fenceName]
        let counter = fence.map { ["\($0)", "\(deployment.fences.timeToLive.wholeMilliseconds)"] } ?? []
        // The marker must outlast the cooldown, or the lease, which ends within maxTTL once it cannot be extended.
        let cooldownLeftMs = holders.isEmpty ? before.compactMap(\.ttl).max()?.milliseconds : nil
        let markerTTL = Array("\((deployment.maxTTL * 2).wholeMilliseconds + (cooldownLeftMs ?? 0))".utf8)
        return await remove(key, deployment) { index, _ in
            (["EVAL", LockScripts.forceReleaseSource] + keys).asBytes + [before[index].token ?? [], holder, markerTTL]
                + counter.asBytes
        }
    }

    /// Tries to delete a lock on every node: reads the lock, sends the deletion command that `command` builds from
    /// what was read, and, if nothing was deleted, reads the lock again to report what remains.
    private static func remove(
        _ key: LockKey, _ deployment: Deployment, _ command: @escaping @Sendable (Int, LockSnapshot) -> [[UInt8]]
    ) async -> [Outcome] {
        // The deletion needs scripts, even if the clients are configured not to use them.
        let connections = NodeConnections(deployment, usesScripts: true)
        let responses = await connections.query { node, _ throws(NodeFault) -> Outcome in
            let seen = try await LockSnapshot.read([key.name].asBytes, .clients, from: node)[0]
            switch try await node.replies(to: [command(node.id.index, seen)])[0] {
            case .integer(1): return Outcome(state: seen.state, isReleased: true)
            case .error(let text): throw NodeFault(errorReply: text, of: node.spelling)
            default:
                return Outcome(state: try await LockSnapshot.read([key.name].asBytes, .clients, from: node)[0].state)
            }
        }
        var outcomes = responses.map { response -> Outcome in
            switch response.vote {
            case .success(let outcome): outcome
            case .failure(let fault): Outcome(state: .unavailable(fault))
            }
        }
        // A server that is listed twice got the command twice. Credit the deletion to its first entry.
        for response in responses where response.refusal != nil {
            let first = responses.firstIndex {
                $0.votingStatus?.identity.runID == response.votingStatus?.identity.runID
            }
            if let first, let outcome = try? response.answer.get(), outcome.isReleased { outcomes[first] = outcome }
        }
        return outcomes
    }
}

extension [LockRemoval.Outcome] {
    /// Whether something was deleted, and all of it was a cooldown, so that no client has lost the lock.
    var endedCooldown: Bool { contains(where: \.isReleased) && allSatisfy { !$0.isReleased || $0.state.cooldown != nil } }
}

/// The overall result of `redlock release`, derived from the outcomes on the nodes. Pure.
struct RemovalVerdict: Sendable, Hashable {
    /// The verdict in JSON.
    enum Name: String, Encodable, Sendable { case released, free, notReleased = "not_released", unknown }

    let name: Name
    let sentence: String

    static let unconfirmed = RemovalVerdict(name: .notReleased, sentence: "not released: not confirmed")

    var status: Int32 {
        switch name {
        case .released, .free: 0
        case .notReleased: ExitStatus.notObtained
        case .unknown: ExitStatus.unavailable
        }
    }
}

extension RemovalVerdict {
    /// Derives the overall result of `redlock release` from the outcome on each node.
    ///
    /// - Parameters:
    ///   - anyHolder: whether the release was forced, instead of limited to the holder of a token.
    ///   - quarantined: how many nodes had no value, but are quarantined and may have forgotten one.
    ///   - isPause: whether one of those is a node that fails over.
    init(_ outcomes: [LockRemoval.Outcome], anyHolder: Bool, quarantined: Int = 0, isPause: Bool = false) {
        let count = outcomes.count
        let quorum = Quorum(nodes: count).needed
        let released = outcomes.count(where: \.isReleased)
        var unavailable = 0
        var others: [[UInt8]: Int] = [:]
        var foreign: String?
        for outcome in outcomes where !outcome.isReleased {
            switch outcome.state {
            case .free: break
            case .held(let token, _): others[token, default: 0] += 1
            case .wrongType(let type): foreign = type
            case .unavailable: unavailable += 1
            }
        }
        // The other holder with the most nodes.
        let other = others.max { ($0.value, $1.key.count) < ($1.value, $0.key.count) }
        // A release by token has succeeded if it deleted its own value, whatever else the nodes store.
        let releasedOwnValue = released > 0 && !anyHolder
        // After the release, a waiting client may already have a minority of the nodes. That is not yet a held lock.
        if let other, !releasedOwnValue, released == 0 || other.value + unavailable >= quorum {
            name = .notReleased
            if let cooldown = Cooldown(value: other.key) {
                sentence =
                    "not released: the run at \(cooldown.grantedAtText) left a cooldown on \(NodeShare(other.value, of: count)); "
                    + "nobody holds it, and --force ends it"
            } else {
                sentence = "not released: held by \(Escaping.holderInFull(other.key)), which was not changed"
            }
        } else if let foreign, !releasedOwnValue {
            name = .notReleased
            sentence = "not released: the key is a \(foreign), so it is not a lock; it may be another program's data, so lock another name"
        } else if unavailable >= quorum {
            name = .unknown
            sentence =
                "unknown: \(NodeShare(unavailable, of: count)) didn't answer and may still hold the lock; try again, or wait for its ttl"
        } else if outcomes.endedCooldown {
            name = .released
            // Only a cooldown lasts long enough to come back. After a holder's lock, a repetition would hit the next holder.
            let repetition =
                "; a node that was missed can bring it back, so repeat this when all answer, unless the job has started by then"
            sentence =
                "released: ended the cooldown on \(NodeShare(released, of: count)), so the job can run again unless it is retired"
                + (unavailable > 0 ? repetition : "")
        } else if released > 0 {
            // A value on fewer nodes than a quorum is not a lock, and cannot be extended.
            name = .released
            sentence =
                "released: deleted on \(NodeShare(released, of: count))"
                + (released == count ? "" : "; the others are too few to hold it")
        } else if unavailable + quarantined >= quorum {
            name = .unknown
            sentence =
                "unknown: \(NodeShare(quarantined, of: count)) \(isPause ? "restarted or failed over" : "restarted") recently and may have forgotten a lock that is still held; wait for its ttl"
        } else {
            name = .free
            sentence = "free already: no node that answered stores it"
        }
    }
}
