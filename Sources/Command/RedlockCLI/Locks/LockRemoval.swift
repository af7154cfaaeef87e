import CommandOutput
import Redlock
import RedlockCore
import RedlockNode

/// Deletes a lock on all nodes concurrently, for `redlock release`.
enum LockRemoval {
    /// The result of the deletion on one node.
    struct Outcome: Sendable, Hashable {
        /// What the node stored for the lock before it was deleted or, if nothing was deleted, what the node stores
        /// now. A node that did not answer may still have deleted the lock.
        let snapshot: LockSnapshot
        var isReleased = false

        var state: LockSnapshot.State { snapshot.state }
    }

    /// Deletes the lock on the nodes where it has this token, as its holder would. For a shared lock, only this
    /// client's share ends.
    ///
    /// The stored value is the token followed by the holder's name, so the full value is read first.
    static func release(_ key: LockKey, token: [UInt8], _ deployment: Deployment) async -> [Outcome] {
        await remove(key, deployment) { _, seen in
            let values = seen.isShared ? seen.shares?.map(\.value) ?? [] : seen.token.map { [$0] } ?? []
            let value = values.first { LockValue($0).token.elementsEqual(token) } ?? token
            let script = seen.isShared ? LockScripts.releaseShared : LockScripts.release
            return ["EVALSHA", script.digest, "1", key.name].asBytes + [value]
        }
    }

    /// Force-releases a lock: deletes on each node the value that the operator was shown, unless it has changed
    /// since, or may be an application's data.
    ///
    /// The script also stores a marker that keeps the holder from restoring the lock, and raises the fencing counters
    /// to at least `fence`, if that is given.
    ///
    /// - Parameter wasAsked: whether the operator has confirmed, which spares the readers that have begun since.
    static func forceRelease(
        _ key: LockKey, shown lock: LockReading, wasAsked: Bool, raising fence: UInt64?, _ deployment: Deployment
    ) async -> [Outcome] {
        let before = lock.snapshots
        // The marker names the most common value on every node, including nodes that have lost the key. A holder needs it
        // most. That of a cooldown only keeps `redlock jobs --import` from bringing it back.
        let locks = before.filter { !$0.mayBeData }
        let holders = locks.filter { $0.state.cooldown == nil }.compactMap(\.token)
        let holder = LockTally.mostCommon(holders.isEmpty ? locks.compactMap(\.token) : holders)?.value ?? []
        // The marker must outlast the cooldown, or the lease, which ends within maxTTL once it cannot be extended.
        let cooldownLeftMs = holders.isEmpty ? before.compactMap(\.ttl).max()?.milliseconds : nil
        let markerTtlMs = (deployment.maxTTL * 2).wholeMilliseconds + (cooldownLeftMs ?? 0)
        return await remove(key, deployment) { index, seen in
            guard !seen.mayBeData else { return nil }
            let shownReaders = lock.readers.map(\.value) + (before[index].shares ?? []).map(\.value)
            return LockScripts.forceRelease(
                key, seenValue: before[index].token, holderToken: holder, markerTtlMs: markerTtlMs, fence: fence,
                counterTTL: deployment.fences.timeToLive, onlyAmong: wasAsked && before[index].isShared ? shownReaders : nil)
        }
    }

    /// Tries to delete a lock on every node: reads the lock, sends the deletion command that `command` builds from
    /// what was read, if any, and, if nothing was deleted, reads the lock again to report what remains.
    private static func remove(
        _ key: LockKey, _ deployment: Deployment, _ command: @escaping @Sendable (Int, LockSnapshot) -> [[UInt8]]?
    ) async -> [Outcome] {
        // The deletion needs scripts, even if the clients are configured not to use them.
        let connections = NodeConnections(deployment, usesScripts: true)
        let responses = await connections.query { node, _ throws(NodeFault) -> Outcome in
            let seen = try await LockSnapshot.read([key.name].asBytes, .everything, from: node)[0]
            guard let deletion = command(node.id.index, seen) else { return Outcome(snapshot: seen) }
            switch try await node.replies(to: [deletion])[0] {
            case .integer(1): return Outcome(snapshot: seen, isReleased: true)
            case .error(let text): throw NodeFault(errorReply: text, of: node.spelling)
            default:
                return Outcome(snapshot: try await LockSnapshot.read([key.name].asBytes, .everything, from: node)[0])
            }
        }
        var outcomes = responses.map { response -> Outcome in
            switch response.vote {
            case .success(let outcome): outcome
            case .failure(let fault): Outcome(snapshot: LockSnapshot(state: .unavailable(fault)))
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
