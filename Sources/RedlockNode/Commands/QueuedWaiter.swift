import RedlockCore

/// A client in a lock's wait queue, as a node stores it. `LockScripts+WaitQueue.swift` describes the format.
package struct QueuedWaiter: Sendable, Hashable {
    /// Identifies the client's call on every node: an ID for the client, an ID for the call, and the client's name.
    package let member: [UInt8]
    /// The value with which the client would hold the lock.
    package let value: [UInt8]
    package let wantsToRead: Bool

    package init(member: [UInt8], value: [UInt8] = [], wantsToRead: Bool = false) {
        self.member = member
        self.value = value
        self.wantsToRead = wantsToRead
    }

    package var name: String? { LockValue(member).name }
    package var clientID: ArraySlice<UInt8> { member.prefix(LockToken.wireLength / 2) }

    /// The fields of an entry, in their stored order.
    private enum Field: Int, CaseIterable { case kind, aliveUntilMs, ttlMs, hint, clampUs, counterTtlMs, token }

    /// The clients that are still waiting, head first. Nil if the node refused to show the queue.
    ///
    /// Two kinds of entry are skipped. A dead client stays queued until it reaches the head. And a holder that is missing its key
    /// on this node queues for the key, with its own lock value as the member.
    ///
    /// - Parameters:
    ///   - queue: the members of `redlock.line:KEY`.
    ///   - requests: the hash `redlock.turn:KEY`.
    ///   - nowMs: the node's time. Without it, a dead client cannot be recognized, and is listed too.
    package static func all(in queue: RESPValue, requests: RESPValue, nowMs: Int64?) -> [QueuedWaiter]? {
        guard let members = queue.items, let entries = requests.pairs else { return nil }
        var live: [[UInt8]: QueuedWaiter] = [:]
        for (member, entry) in entries {
            // The token comes last, because the holder's name in it may contain spaces.
            let fields = entry.text?.split(separator: " ", maxSplits: Field.token.rawValue) ?? []
            guard fields.count == Field.allCases.count else { continue }
            let aliveUntilMs = Int64(fields[Field.aliveUntilMs.rawValue]) ?? 0
            let value = Array(fields[Field.token.rawValue].utf8)
            guard aliveUntilMs >= nowMs ?? 0, value != member else { continue }
            let kind = Int64(fields[Field.kind.rawValue]).flatMap(QueuePosition.EntryKind.init)
            live[member] = QueuedWaiter(member: member, value: value, wantsToRead: kind == .pollingReader || kind == .subscribedReader)
        }
        return members.compactMap { if case .bulk(let member) = $0 { live[member] } else { nil } }
    }
}
