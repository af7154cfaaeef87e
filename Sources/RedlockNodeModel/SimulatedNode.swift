package import RedlockCore

/// One Redis node, as far as locks need it: `apply(command, at:)` without side effects. The simulator, the explorer, tests and
/// RedlockTesting share it, and a test compares it with a real redis-server.
///
/// Every instant is on the node's own wall clock, in nanoseconds since 1970, because Redis uses it for expiry and uptime.
package struct SimulatedNode: Sendable {
    package struct Entry: Hashable, Sendable {
        package var value: NodeValue
        /// In milliseconds of the node's wall clock; nil means never.
        package var expiresAt: Int64?
    }

    /// The number of this server process. A restart changes it.
    package private(set) var run = 1
    /// When this run began.
    package private(set) var startedAt: Instant
    /// How many milliseconds early keys may expire. Redis versions differ by one. The 2 ms in the drift cover that.
    package var expiresEarlyBy: Int64 = 0

    /// The digests of the scripts it knows.
    package var scripts: Set<String> = []

    /// All keys, also those that have expired.
    package var keys: [NodeKey: Entry] = [:]
    /// Those who wait for each lock, the first one first.
    var lines: [LockKey: [QueuedRequest]] = [:]
    /// When each line expires, in milliseconds of the node's wall clock.
    package internal(set) var lineEnds: [LockKey: Int64] = [:]
    /// Those who share each lock.
    var sharing: [LockKey: [Reader]] = [:]
    /// The inboxes to which somebody listens. A connection belongs to whoever simulates it, so he keeps this up to date.
    package var inboxes: Set<UInt64> = []
    /// Those who must be told that they have a lock, each with its fencing token and the node's time.
    package var handovers: [(turn: QueuedRequest, fence: UInt64, at: Instant)] = []

    package init(startedAt: Instant) { self.startedAt = startedAt }

    /// What the key holds at `now`; nil if nothing, or if it has expired.
    package func entry(_ key: NodeKey, at now: Instant) -> Entry? {
        guard let entry = keys[key] else { return nil }
        if let expiresAt = entry.expiresAt, Self.milliseconds(now) + expiresEarlyBy > expiresAt { return nil }
        return entry
    }

    /// Executes a command atomically.
    package mutating func apply(_ command: NodeCommand, at now: Instant) -> NodeReply {
        switch command {
        case .setIfAbsent(let key, let token, let ttl):
            guard entry(.lock(key), at: now) == nil else { return .null }
            store(.lock(key), .token(token), ttl: ttl, at: now)
            return .ok
        case .setIfEqual(let key, let token, let ttl):
            guard let value = entry(.lock(key), at: now)?.value else { return .null }
            guard value == .token(token) else { return value == .list ? .wrongType : .null }
            if let ttl { store(.lock(key), .token(token), ttl: ttl, at: now) } else { keys[.lock(key)] = nil }
            return .ok
        case .acquire(let key, let token, let ttl, let hint, let clamp, let fenceTTL):
            if let holder = entry(.lock(key), at: now) {
                return .integer(-1 - (holder.expiresAt.map { $0 - Self.milliseconds(now) } ?? -1))
            }
            store(.lock(key), .token(token), ttl: ttl, at: now)
            return .integer(Int64(propose(key, hint: hint, clamp: clamp, fenceTTL: fenceTTL, at: now)))
        case .raise(let key, let token, let fence, let fenceTTL):
            guard entry(.lock(key), at: now)?.value == .token(token) else { return .integer(0) }
            count(key, max(counter(key, at: now), fence), ttl: fenceTTL, at: now)
            return .integer(1)
        case .extend(let key, let token, let ttl, let counter):
            return extend(key, token, ttl: ttl, keeping: counter, at: now)
        case .release(let key, let token, let member, let rest):
            return release(key, token, member, keepingFor: rest, at: now)
        case .enqueue(let key, let turn, let old):
            return enqueue(key, turn, insteadOf: old, at: now)
        case .acquireShared(let key, let token, let ttl):
            return acquireShared(key, token, ttl: ttl, at: now)
        case .extendShared(let key, let token, let ttl):
            return extendShared(key, token, ttl: ttl, at: now)
        case .releaseShared(let key, let token, let member, let rest):
            return releaseShared(key, token, member, keepingFor: rest, at: now)
        case .get(let key):
            guard let value = entry(key, at: now)?.value else { return .null }
            return value == .list ? .wrongType : .value(value)
        case .pttl(let key):
            guard let entry = entry(key, at: now) else { return .integer(-2) }
            return .integer(entry.expiresAt.map { max($0 - Self.milliseconds(now), 0) } ?? -1)
        case .delete(let key):
            let existed = entry(key, at: now) != nil
            keys[key] = nil
            return .integer(existed ? 1 : 0)
        case .set(let key, let value, let ttl):
            if let ttl { store(key, value, ttl: ttl, at: now) } else { keys[key] = Entry(value: value, expiresAt: nil) }
            return .ok
        case .flush:
            (keys, lines, lineEnds, sharing) = ([:], [:], [:], [:])
            return .ok
        }
    }

    // MARK: The scripts

    private mutating func extend(_ key: LockKey, _ token: LockToken, ttl: Int64, keeping counter: KeptCounter?, at now: Instant)
        -> NodeReply
    {
        let holder = entry(.lock(key), at: now)
        if holder?.value == .list { return .integer(0) }
        if holder?.value != .token(token), entry(.broken(key, .token(token)), at: now) != nil { return .integer(0) }
        if let holder, holder.value != .token(token) { return comeFirst(key, token, ttl: ttl, at: now) }
        if let expiresAt = holder?.expiresAt {
            if expiresAt - Self.milliseconds(now) < ttl { expire(.lock(key), ttl: ttl, at: now) }
        } else {
            // Absent, or without an expiry: PTTL says less than any ttl for both.
            store(.lock(key), .token(token), ttl: ttl, at: now)
        }
        switch (counter, entry(.fence(key), at: now)) {
        case (let counter?, nil) where holder == nil: store(.fence(key), .counter(counter.fence), ttl: counter.ttl, at: now)
        case (let counter?, let old?) where holder != nil:
            if old.expiresAt.map({ $0 - Self.milliseconds(now) < counter.ttl }) ?? true { expire(.fence(key), ttl: counter.ttl, at: now) }
        default: break
        }
        return .integer(holder == nil ? 2 : 1)
    }

    /// A larger fencing token than all before, as close to the hint as `clamp` and the node's clock allow.
    mutating func propose(_ key: LockKey, hint: Int64, clamp: Int64, fenceTTL: Int64, at now: Instant) -> UInt64 {
        let time = now.nanoseconds / 1_000
        let proposal = max(counter(key, at: now) + 1, UInt64(max(time - clamp, min(hint, time + clamp))))
        count(key, proposal, clamp: clamp, ttl: fenceTTL, at: now)
        return proposal
    }

    /// Stores a fencing counter. One that is ahead of the node's clock lives until the clock has caught up, and as long as usual after that.
    private mutating func count(_ key: LockKey, _ counter: UInt64, clamp: Int64 = 0, ttl: Int64, at now: Instant) {
        let ahead = max(0, (Int64(clamping: counter) - now.nanoseconds / 1_000 - clamp + 999) / 1_000)
        store(.fence(key), .counter(counter), ttl: ttl + ahead, at: now)
    }

    // MARK: Crash and restart

    /// Restarts the node at `now` with `memory`; nil for an empty one.
    package mutating func restart(at now: Instant, with memory: SimulatedNode?) {
        var node = memory ?? SimulatedNode(startedAt: now)
        (node.run, node.startedAt, node.expiresEarlyBy, node.scripts, node.inboxes) = (run + 1, now, expiresEarlyBy, [], [])
        self = node
    }

    /// The uptime from INFO: the difference of two rounded clock readings, so up to a second too high (C7).
    package func uptime(at now: Instant) -> Int64 {
        now.nanoseconds / 1_000_000_000 - startedAt.nanoseconds / 1_000_000_000
    }

    // MARK: Parts

    func counter(_ key: LockKey, at now: Instant) -> UInt64 {
        if case .counter(let count)? = entry(.fence(key), at: now)?.value { count } else { 0 }
    }

    mutating func store(_ key: NodeKey, _ value: NodeValue, ttl: Int64, at now: Instant) {
        keys[key] = Entry(value: value, expiresAt: Self.milliseconds(now) + ttl)
    }

    package mutating func expire(_ key: NodeKey, ttl: Int64, at now: Instant) {
        keys[key]?.expiresAt = Self.milliseconds(now) + ttl
    }

    static func milliseconds(_ now: Instant) -> Int64 { now.nanoseconds / 1_000_000 }
}
