package import RedlockCore

/// An entry in the wait queue of a simulated node: a waiting lease, and what the node stores when it hands the lock
/// over to that lease.
package struct QueuedRequest: Hashable, Sendable {
    /// The lease's name in the queue: the ID of its client's handover channel (`high`) and of the lease (`low`).
    package var member: LockToken
    /// When the lease first requested the lock, in milliseconds by the nodes' clocks.
    package var since: Int64
    /// Whether the waiter expects a handover message. If not, it polls.
    package var listens: Bool
    /// Whether the waiter wants a shared lock.
    package var isShared: Bool
    package var token: LockToken
    /// The ttl of the lock, in milliseconds.
    package var ttl: Int64
    /// The client's wall clock in microseconds, from which the node proposes a fencing token; 0 without fencing.
    package var hint: Int64
    /// How far the proposed fencing token may be from the node's clock, in microseconds.
    package var clamp: Int64
    /// The ttl of the fencing counter, in milliseconds.
    package var fenceTTL: Int64
    /// The name whose counter is the floor.
    package var floor: LockKey?
    /// When the entry expires unless the waiter renews it, in milliseconds of the node's wall clock.
    package internal(set) var aliveUntil: Int64 = 0

    package init(
        member: LockToken, since: Int64, listens: Bool, token: LockToken, ttl: Int64, hint: Int64 = 0, clamp: Int64 = 0,
        fenceTTL: Int64 = 0, floor: LockKey? = .floor(of: ""), isShared: Bool = false
    ) {
        self.member = member
        self.since = since
        self.listens = listens
        self.token = token
        self.ttl = ttl
        self.hint = hint
        self.clamp = clamp
        self.fenceTTL = fenceTTL
        self.floor = floor
        self.isShared = isShared
    }

    /// Whether this entry comes first in the queue. As in a sorted set, equal times are ordered by member.
    fileprivate func isAhead(of other: QueuedRequest) -> Bool {
        (since, member.high, member.low) < (other.since, other.member.high, other.member.low)
    }
}

/// The model of the wait-queue scripts. `LockScripts+WaitQueue.swift` explains them, and uses the same function names.
extension SimulatedNode {
    /// How long a wait queue lasts after a waiter last renewed its entry, in milliseconds.
    private static let queueTTL: Int64 = 2_000
    /// How long the entry of a subscribed waiter or of a holder stays valid, in milliseconds.
    private static let entryLifetime: Int64 = 2_000
    /// How long the entry of a waiter that polls stays valid, in milliseconds.
    private static let pollingLifetime: Int64 = 600

    /// The wait queue of a lock, from its head to its tail. It may have expired.
    package func waitQueue(of key: LockKey) -> [QueuedRequest] { waitQueues[key] ?? [] }

    /// The locks that have waiters at `now`.
    package func waitedFor(at now: Instant) -> [LockKey] {
        waitQueues.keys.filter { key in
            guard !waitQueue(of: key).isEmpty, let expiry = waitQueueExpiries[key] else { return false }
            return Self.milliseconds(now) <= expiry
        }
    }

    /// Deletes the wait queue of a lock if the queue has expired.
    package mutating func dropExpiredQueue(_ key: LockKey, at now: Instant) {
        if let expiry = waitQueueExpiries[key], hasExpired(expiry, at: now) { deleteQueue(key) }
    }

    /// Models `LockScripts.enqueue`.
    mutating func enqueue(
        _ key: LockKey, _ request: QueuedRequest, insteadOf oldToken: LockToken?, at now: Instant
    ) -> NodeReply {
        let holder = entry(.lock(key), at: now)
        if holder?.value == .list { return .integer(0) }
        joinQueue(key, request, lifetime: request.listens ? Self.entryLifetime : Self.pollingLifetime, at: now)
        let isShared = holder?.value == .shared
        let isHeldByOldToken = oldToken.map { holder?.value == .token($0) } ?? false
        if let holder, !isShared, !isHeldByOldToken { return Self.refusal(because: holder, at: now) }
        let hasReaders = isShared && refreshReaders(key, without: oldToken, at: now)
        return .integer(handOver(key, caller: request.member, hasReaders: hasReaders, at: now) ?? -1)
    }

    /// Models `LockScripts.release`.
    mutating func release(
        _ key: LockKey, _ token: LockToken, _ member: LockToken?, keepingFor delay: Int64?, as cooldown: String, at now: Instant
    ) -> NodeReply {
        dropExpiredQueue(key, at: now)
        let hadWaiters = !waitQueue(of: key).isEmpty
        leaveQueue(key, token, member)
        let holder = entry(.lock(key), at: now)?.value
        if holder == .shared, hadWaiters {
            // The readers that were queued behind the caller may join now.
            let hasReaders = refreshReaders(key, at: now)
            handOver(key, hasReaders: hasReaders, at: now)
        }
        guard holder == .token(token) else { return .integer(0) }
        if let delay {
            store(.lock(key), .cooldown(after: token, text: cooldown), ttl: delay, at: now)
        } else {
            handOver(key, hasReaders: false, at: now)
        }
        return .integer(1)
    }

    /// Puts a holder at the head of the wait queue, because its extension found another client's key on this node (L7).
    mutating func enqueueHolder(_ key: LockKey, _ token: LockToken, ttl: Int64, isShared: Bool, at now: Instant) {
        let request = QueuedRequest(member: token, since: 0, listens: false, token: token, ttl: ttl, isShared: isShared)
        joinQueue(key, request, lifetime: Self.entryLifetime, at: now)
    }

    /// Adds or renews an entry, which stays valid for `lifetime` milliseconds.
    private mutating func joinQueue(_ key: LockKey, _ request: QueuedRequest, lifetime: Int64, at now: Instant) {
        dropExpiredQueue(key, at: now)
        var request = request
        request.aliveUntil = Self.milliseconds(now) + lifetime
        removeEntry(key, request.member)
        waitQueueExpiries[key] = Self.milliseconds(now) + Self.queueTTL
        let index = waitQueue(of: key).firstIndex { request.isAhead(of: $0) } ?? waitQueue(of: key).count
        waitQueues[key, default: []].insert(request, at: index)
    }

    /// Removes the entry that has this token, whether it is queued under `member` or, for a holder, under the token.
    mutating func leaveQueue(_ key: LockKey, _ token: LockToken, _ member: LockToken?) {
        for request in waitQueue(of: key) where request.token == token {
            if request.member == token || request.member == member { removeEntry(key, request.member) }
        }
    }

    private mutating func removeEntry(_ key: LockKey, _ member: LockToken) {
        waitQueues[key]?.removeAll { $0.member == member }
        if waitQueues[key]?.isEmpty == true { deleteQueue(key) }
    }

    private mutating func deleteQueue(_ key: LockKey) {
        waitQueues[key] = nil
        waitQueueExpiries[key] = nil
    }

    /// Gives a lock without an exclusive holder to the first live waiter, or to all readers up to the first writer.
    /// Deletes the key if nobody has the lock in the end.
    ///
    /// - Parameters:
    ///   - caller: the member that sent the command. It gets a reply instead of a handover message.
    ///   - hasReaders: whether readers hold the lock.
    /// - Returns: the reply for `caller` if it was served, and nil otherwise.
    @discardableResult
    mutating func handOver(_ key: LockKey, caller: LockToken? = nil, hasReaders: Bool, at now: Instant) -> Int64? {
        var hasReaders = hasReaders
        var callerReply: Int64?
        while let head = waitQueue(of: key).first {
            let isAlive = now.nanoseconds < head.aliveUntil * 1_000_000
            // R3: a reader is not served twice.
            let isAlreadyReader = hasReaders && isReader(key, head.token, at: now)
            let isWaiting = isAlive && !isAlreadyReader
            if isWaiting, hasReaders, !head.isShared {
                // A writer must wait for the readers.
                waitQueueExpiries[key] = Self.milliseconds(now) + Self.queueTTL
                return callerReply
            }
            removeEntry(key, head.member)
            guard isWaiting else { continue }

            let fence = grant(key, to: head, at: now)
            let isCaller = head.member == caller
            if isCaller { callerReply = fence == 0 ? 1 : Int64(fence) }
            let isServed = isCaller || !head.listens || notify(head, fence: fence, at: now)
            if isServed {
                if !head.isShared { return callerReply }
                hasReaders = true
            } else if head.isShared {
                hasReaders = refreshReaders(key, without: head.token, at: now)
            }
        }
        if !hasReaders { keys[.lock(key)] = nil }
        return callerReply
    }

    /// Stores the lock for a waiter. Returns the proposed fencing token, or 0 without fencing.
    private mutating func grant(_ key: LockKey, to waiter: QueuedRequest, at now: Instant) -> UInt64 {
        var fence: UInt64 = 0
        if waiter.hint > 0 {
            fence = proposeFence(key, hint: waiter.hint, clamp: waiter.clamp, fenceTTL: waiter.fenceTTL, floor: waiter.floor, at: now)
        }
        if waiter.isShared {
            addReader(key, waiter.token, ttl: waiter.ttl, at: now)
        } else {
            store(.lock(key), .token(waiter.token), ttl: waiter.ttl, at: now)
        }
        return fence
    }

    /// Publishes a handover message. Returns false if the waiter's channel has no subscriber.
    private mutating func notify(_ waiter: QueuedRequest, fence: UInt64, at now: Instant) -> Bool {
        guard inboxes.contains(waiter.member.high) else { return false }
        handovers.append((waiter, fence, now))
        return true
    }
}
