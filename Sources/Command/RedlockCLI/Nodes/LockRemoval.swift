import CommandOutput
import RedlockCore
import RedlockNode

/// Takes a lock from the nodes, all of them at once.
enum LockRemoval {
    /// What became of the lock on one node.
    struct Outcome: Sendable, Hashable {
        /// What was released, or what is still there. A node that does not answer may have deleted the lock.
        let state: LockReading.State
        var isReleased = false
    }

    /// Deletes the lock where it has this token, as its holder would. If clients share the lock, it ends only this client's share. The
    /// holder's name follows the token, so the value is read first.
    static func release(_ key: LockKey, token: [UInt8], _ deployment: Deployment) async -> [Outcome] {
        await remove(key, deployment) { _, seen in
            let isShared = seen.token == LockValue.shared
            let values = isShared ? seen.sharing : seen.token.map { [$0] } ?? []
            let value = values.first { LockValue($0).token.elementsEqual(token) } ?? token
            let script = isShared ? LockScripts.releaseShared : LockScripts.release
            return ["EVALSHA", script.digest, "1", key.name].words + [value]
        }
    }

    /// Deletes the values that were shown, and leaves those alone that have changed since. Marks the lock, so that the holder cannot store it
    /// again, and raises all fencing counters to `fence` at least, if it is given.
    static func takeAway(
        _ key: LockKey, seen before: [LockReading], raising fence: UInt64?, _ deployment: Deployment
    ) async -> [Outcome] {
        // The same holder everywhere, because some node may have lost the key.
        let holder = Dictionary(grouping: before.compactMap(\.token), by: \.self).max { $0.value.count < $1.value.count }?.key ?? []
        let keys = fence == nil ? ["1", key.name] : ["2", key.name, key.fenceName]
        let counter = fence.map { ["\($0)", "\(deployment.fences.timeToLive.wholeMilliseconds)"] } ?? []
        // No lease that is not extended lives longer than maxTTL.
        let lasting = Array("\((deployment.maxTTL * 2).wholeMilliseconds)".utf8)
        return await remove(key, deployment) { index, _ in
            (["EVAL", LockScripts.breakSource] + keys).words + [before[index].token ?? [], holder, lasting] + counter.words
        }
    }

    /// Reads each node, sends it the command for what it has, and looks what is left.
    private static func remove(
        _ key: LockKey, _ deployment: Deployment, _ command: @escaping @Sendable (Int, LockReading) -> [[UInt8]]
    ) async -> [Outcome] {
        // Scripts do this, whatever clients may use.
        let visits = await OpenNodes(deployment, handshakeKind: .full).visit { node, _ throws(NodeFault) -> Outcome in
            let seen = try await LockReading.read([key.name].words, .clients, from: node)[0]
            switch try await node.replies(to: [command(node.client.id.index, seen)])[0] {
            case .integer(1): return Outcome(state: seen.state, isReleased: true)
            case .error(let text): throw NodeFault(errorReply: text)
            default: return Outcome(state: try await LockReading.read([key.name].words, .clients, from: node)[0].state)
            }
        }
        var outcomes = visits.map { visit -> Outcome in
            switch visit.vote {
            case .success(let outcome): outcome
            case .failure(let fault): Outcome(state: .silent(fault))
            }
        }
        // A server with two names was asked twice, and counts once.
        for visit in visits where visit.refusal != nil {
            let first = visits.firstIndex { $0.standing?.identity.runID == visit.standing?.identity.runID }
            if let first, let outcome = try? visit.answer.get(), outcome.isReleased { outcomes[first] = outcome }
        }
        return outcomes
    }
}

/// What the nodes together say about a lock that was deleted. Pure.
struct RemovalVerdict: Sendable, Hashable {
    /// As in JSON: released, free, not_released or unknown.
    let name: String
    let sentence: String

    static let unconfirmed = RemovalVerdict(name: "not_released", sentence: "not released: not confirmed")

    var status: Int32 {
        switch name {
        case "released", "free": 0
        case "not_released": ExitStatus.notObtained
        default: ExitStatus.unavailable
        }
    }
}

extension RemovalVerdict {
    /// - Parameters:
    ///   - anyHolder: whether to take the lock from any holder, and not only from the one with the token.
    ///   - forgetful: how many nodes had no value, but restarted a short time ago.
    init(_ outcomes: [LockRemoval.Outcome], anyHolder: Bool, forgetful: Int = 0) {
        let (count, quorum) = (outcomes.count, Quorum(nodes: outcomes.count).needed)
        let released = outcomes.count(where: \.isReleased)
        var silent = 0
        var others: [[UInt8]: Int] = [:]
        var foreign: String?
        for outcome in outcomes where !outcome.isReleased {
            switch outcome.state {
            case .free: break
            case .held(let token, _): others[token, default: 0] += 1
            case .wrongType(let type): foreign = type
            case .silent: silent += 1
            }
        }
        let other = others.max { ($0.value, $1.key.count) < ($1.value, $0.key.count) }
        // By token, only its own lock counts.
        let mayBeLeft = released > 0 && !anyHolder
        // After the release, a waiting client may have a few nodes and try to get the others. It doesn't hold the lock yet.
        if let other, !mayBeLeft, released == 0 || other.value + silent >= quorum {
            name = "not_released"
            sentence = "not released: held by \(Escaping.holderInFull(other.key)), which was not changed"
        } else if let foreign, !mayBeLeft {
            name = "not_released"
            sentence = "not released: the key is a \(foreign), so it is not a lock; use redis-cli DEL to delete it"
        } else if silent >= quorum {
            name = "unknown"
            sentence = "unknown: \(silent) of \(count) nodes didn't answer and may still hold the lock; try again, or wait for its ttl"
        } else if released > 0 {
            // A value on fewer nodes than a quorum is not a lock, and cannot be extended.
            name = "released"
            sentence =
                "released: deleted on \(released) of \(count) nodes" + (released == count ? "" : "; the others are too few to hold it")
        } else if silent + forgetful >= quorum {
            name = "unknown"
            sentence =
                "unknown: \(forgetful) of \(count) nodes restarted recently and may have forgotten a lock that is still held; wait for its ttl"
        } else {
            name = "free"
            sentence = "free already: no node that answered stores it"
        }
    }
}
