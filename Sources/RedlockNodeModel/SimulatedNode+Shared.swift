package import RedlockCore

/// One of the holders of a shared lock on a simulated node.
package struct Reader: Hashable, Sendable {
    package let token: LockToken
    /// When the reader's share expires, in milliseconds of the node's wall clock.
    package internal(set) var expiresAt: Int64
}

/// The model of the shared-lock scripts. `LockScripts+Shared.swift` explains them, and uses the same function names.
extension SimulatedNode {
    /// The readers of a lock in the order of their expiry, including expired ones that were not removed yet.
    package func readers(of key: LockKey) -> [Reader] { readerSets[key] ?? [] }

    /// The tokens that hold a lock at `now`: that of its exclusive holder, or those of its readers.
    package func holders(of key: LockKey, at now: Instant) -> [LockToken] {
        switch entry(.lock(key), at: now)?.value {
        case .token(let token), .cooldown(let token, _): [token]
        case .shared: readers(of: key).filter { !hasExpired($0.expiresAt, at: now) }.map(\.token)
        default: []
        }
    }

    /// Models `LockScripts.acquireShared`.
    mutating func acquireShared(_ key: LockKey, _ token: LockToken, ttl: Int64, at now: Instant) -> NodeReply {
        dropExpiredQueue(key, at: now)
        let holder = entry(.lock(key), at: now)?.value
        guard holder == nil || holder == .shared else { return .integer(0) }
        guard waitQueue(of: key).isEmpty, !isReader(key, token, at: now) else { return .integer(0) }
        addReader(key, token, ttl: ttl, at: now)
        return .integer(1)
    }

    /// Models `LockScripts.extendShared`.
    mutating func extendShared(_ key: LockKey, _ token: LockToken, ttl: Int64, at now: Instant) -> NodeReply {
        let holder = entry(.lock(key), at: now)
        if holder?.value == .list { return .integer(0) }
        if holder?.value == .shared, isReader(key, token, at: now) {
            addReader(key, token, ttl: ttl, at: now)
            return .integer(1)
        }
        if holder?.value == .token(token) {
            // A downgrade: the writer becomes a reader that expires no earlier, and waiting readers join it.
            let remaining = holder?.expiresAt.map { $0 - Self.milliseconds(now) } ?? 0
            addReader(key, token, ttl: max(ttl, remaining), at: now)
            handOver(key, hasReaders: true, at: now)
            return .integer(1)
        }
        if wasReleasedByForce(key, .shared, at: now) || wasReleasedByForce(key, .token(token), at: now) {
            return .integer(0)
        }
        if let holder, holder.value != .shared {
            enqueueHolder(key, token, ttl: ttl, isShared: true, at: now)
            return .integer(0)
        }
        // The node has lost the share.
        addReader(key, token, ttl: ttl, at: now)
        return .integer(2)
    }

    /// Models `LockScripts.releaseShared`.
    mutating func releaseShared(
        _ key: LockKey, _ token: LockToken, _ member: LockToken?, keepingFor delay: Int64?, at now: Instant
    ) -> NodeReply {
        leaveQueue(key, token, member)
        let holder = entry(.lock(key), at: now)?.value
        let isShared = holder == .shared
        guard isShared || holder == .token(token) else { return .integer(0) }
        let isHolder = !isShared || isReader(key, token, at: now)
        if let delay, isHolder {
            // The reader is removed first, because `addReader` never moves an expiry earlier.
            dropReaders(key, and: token, at: now)
            addReader(key, token, ttl: delay, at: now)
            return .integer(1)
        }
        if isShared, refreshReaders(key, without: token, at: now) { return .integer(isHolder ? 1 : 0) }
        handOver(key, hasReaders: false, at: now)
        return .integer(1)
    }

    /// Whether the token is in the lock's set of readers. As on a real server, an expired reader stays in the set until
    /// a script removes it, or until the whole set expires with the last reader.
    func isReader(_ key: LockKey, _ token: LockToken, at now: Instant) -> Bool {
        guard let last = readers(of: key).last, !hasExpired(last.expiresAt, at: now) else { return false }
        return readers(of: key).contains { $0.token == token }
    }

    /// Adds a reader for `ttl` milliseconds, or moves its expiry later, but never earlier.
    mutating func addReader(_ key: LockKey, _ token: LockToken, ttl: Int64, at now: Instant) {
        let oldExpiry = readers(of: key).first { $0.token == token }?.expiresAt ?? .min
        let reader = Reader(token: token, expiresAt: max(oldExpiry, Self.milliseconds(now) + ttl))
        var readers = readers(of: key).filter { $0.token != token }
        readers.insert(reader, at: readers.firstIndex { $0.expiresAt > reader.expiresAt } ?? readers.count)
        readerSets[key] = readers
        _ = refreshReaders(key, at: now)
    }

    /// Removes the expired readers and `token`, and returns whether any reader is left. If so, the lock is marked as
    /// shared until the last of them expires.
    mutating func refreshReaders(_ key: LockKey, without token: LockToken? = nil, at now: Instant) -> Bool {
        dropReaders(key, and: token, at: now)
        guard let last = readers(of: key).last else { return false }
        keys[.lock(key)] = Entry(value: .shared, expiresAt: last.expiresAt)
        return true
    }

    /// Removes the expired readers of a lock, and the reader with `token` if one is given.
    package mutating func dropReaders(_ key: LockKey, and token: LockToken? = nil, at now: Instant) {
        let remaining = readers(of: key).filter { !hasExpired($0.expiresAt, at: now) && $0.token != token }
        readerSets[key] = remaining.isEmpty ? nil : remaining
    }
}
