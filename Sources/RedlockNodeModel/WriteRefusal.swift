package import RedlockCore

/// A state in which a server answers reads and runs scripts, but refuses writes. A script then fails at its first write,
/// so one that has nothing to write succeeds. `RefusalContractTests` compares this model with real servers.
package enum WriteRefusal: String, CaseIterable, Sendable {
    case tooFewReplicas = "NOREPLICAS Not enough good replicas to write."
    case cannotSave = "MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk."
    /// Refuses only writes that need memory, and none after a script's first write.
    case outOfMemory = "OOM command not allowed when used memory > 'maxmemory'."

    /// What a refusal does to a command.
    package enum Effect: Hashable {
        case unaffected
        /// The command changes nothing, and its reply is the error.
        case fails
        /// The script changes nothing, but swallows the error and gives this reply.
        case swallowed(NodeReply)
    }

    /// The encoded error reply.
    var reply: [UInt8] { NodeServer.error(rawValue) }

    /// Whether even writes that need no memory are refused, such as `DEL` and `PEXPIRE`.
    var refusesDeletions: Bool { self != .outOfMemory }

    package func effect(on command: NodeCommand, of node: SimulatedNode, at now: Instant) -> Effect {
        guard let write = node.firstWrite(of: command, at: now), write.needsMemory || refusesDeletions else { return .unaffected }
        return write.replyIfRefused.map(Effect.swallowed) ?? .fails
    }
}

private struct FirstWrite {
    /// A write such as `SET` or `ZADD`.
    static let growing = FirstWrite(needsMemory: true)
    /// A write such as `DEL`, `ZREM` or `PEXPIRE`.
    static let inPlace = FirstWrite(needsMemory: false)

    let needsMemory: Bool
    /// The reply of a script that can do without this write.
    var replyIfRefused: NodeReply?
}

extension SimulatedNode {
    /// The first write that a command would try, even one that changes nothing; nil if it would only read.
    fileprivate func firstWrite(of command: NodeCommand, at now: Instant) -> FirstWrite? {
        let holder = command.subject.flatMap { entry(.lock($0.key), at: now)?.value }
        switch command {
        case .get, .pttl: return nil
        case .delete, .flush: return .inPlace
        case .set, .setIfAbsent, .setIfEqual, .coolDownIfEqual, .acquire: return .growing
        case .enqueue: return holder == .list ? nil : .growing
        case .extendShared: return holder == .list ? nil : .inPlace
        case .raise(_, let token, _, _): return holder == .token(token) ? .inPlace : nil
        case .extend(let key, let token, let ttl, _): return firstWrite(extending: key, token, ttl: ttl, at: now)
        case .acquireShared:
            var trial = self
            return trial.apply(command, at: now) == .integer(1) ? .growing : nil
        case .sweep:
            var trial = self
            return trial.apply(command, at: now) == .integer(0) ? nil : .inPlace
        case .release(let key, let token, let member, _, _):
            if holder == .token(token) || isQueued(key, token, member, at: now) { return .inPlace }
            return holder == .shared ? FirstWrite(needsMemory: false, replyIfRefused: .integer(0)) : nil
        case .releaseShared(let key, let token, let member, _):
            return holder == .shared || holder == .token(token) || isQueued(key, token, member, at: now) ? .inPlace : nil
        }
    }

    private func firstWrite(extending key: LockKey, _ token: LockToken, ttl: Int64, at now: Instant) -> FirstWrite? {
        let holder = entry(.lock(key), at: now)
        if let holder, holder.value == .token(token) {
            return Self.pttl(of: holder, at: now) < ttl ? .inPlace : FirstWrite(needsMemory: false, replyIfRefused: .integer(1))
        }
        if holder?.value == .list || wasReleasedByForce(key, .token(token), at: now) { return nil }
        return holder == nil ? .inPlace : FirstWrite(needsMemory: true, replyIfRefused: .integer(0))
    }

    /// Whether `leaveQueue` would find an entry.
    private func isQueued(_ key: LockKey, _ token: LockToken, _ member: LockToken?, at now: Instant) -> Bool {
        guard let expiry = waitQueueExpiries[key], !hasExpired(expiry, at: now) else { return false }
        return waitQueue(of: key).contains { $0.token == token && ($0.member == token || $0.member == member) }
    }
}
