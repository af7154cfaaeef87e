package import RedlockCore

/// Somebody's place in the line for a lock, and what he wants to store when it is his turn.
package struct QueuedRequest: Hashable, Sendable {
    /// Names the place: an inbox, and a lease there.
    package var member: LockToken
    /// When he first asked, in milliseconds by the nodes' clocks.
    package var since: Int64
    package var listens: Bool
    /// Whether the message to him must have a proof.
    package var wantsProof: Bool
    /// Whether he would share the lock.
    package var isShared: Bool
    package var token: LockToken
    package var ttl: Int64
    /// For the fencing counter; the hint is 0 without fencing.
    package var (hint, clamp, fenceTTL): (Int64, Int64, Int64)
    /// Until when he is believed to be there.
    package internal(set) var believedUntil: Int64 = 0

    package init(
        member: LockToken, since: Int64, listens: Bool, token: LockToken, ttl: Int64, hint: Int64 = 0, clamp: Int64 = 0,
        fenceTTL: Int64 = 0, isShared: Bool = false, wantsProof: Bool = false
    ) {
        (self.member, self.since, self.listens, self.token, self.ttl) = (member, since, listens, token, ttl)
        (self.hint, self.clamp, self.fenceTTL, self.isShared, self.wantsProof) = (hint, clamp, fenceTTL, isShared, wantsProof)
    }

    /// The order in line: by time, and otherwise by name, as in a sorted set.
    fileprivate func isAhead(of other: QueuedRequest) -> Bool {
        (since, member.high, member.low) < (other.since, other.member.high, other.member.low)
    }
}

/// The scripts that know about waiting in line.
extension SimulatedNode {
    /// Those who wait for a lock, the first one first.
    package func line(for key: LockKey) -> [QueuedRequest] { lines[key] ?? [] }

    package func waitedFor(at now: Instant) -> [LockKey] {
        lines.keys.filter { key in !line(for: key).isEmpty && lineEnds[key].map { Self.milliseconds(now) <= $0 } ?? false }
    }

    /// Forgets the line if nobody has asked for a place for some time.
    package mutating func dropLine(_ key: LockKey, at now: Instant) {
        if let end = lineEnds[key], Self.milliseconds(now) + expiresEarlyBy > end { (lines[key], lineEnds[key]) = (nil, nil) }
    }

    mutating func enqueue(_ key: LockKey, _ turn: QueuedRequest, insteadOf old: LockToken?, at now: Instant) -> NodeReply {
        let holder = entry(.lock(key), at: now)
        if holder?.value == .list { return .integer(0) }
        join(key, turn, believedFor: turn.listens ? 2_000 : 600, at: now)
        if let holder, holder.value != .shared, old.map({ holder.value != .token($0) }) ?? true {
            return .integer(-1 - (holder.expiresAt.map { $0 - Self.milliseconds(now) } ?? -1))
        }
        let others = holder?.value == .shared && isShared(key, without: old, at: now)
        return .integer(handOver(key, to: turn.member, besideOthers: others, at: now) ?? -1)
    }

    mutating func release(_ key: LockKey, _ token: LockToken, _ member: LockToken?, keepingFor rest: Int64?, at now: Instant) -> NodeReply {
        dropLine(key, at: now)
        let isWaitedFor = !line(for: key).isEmpty
        leaveLine(key, token, member)
        let holder = entry(.lock(key), at: now)?.value
        if holder == .shared, isWaitedFor { _ = handOver(key, to: nil, besideOthers: isShared(key, at: now), at: now) }
        guard holder == .token(token) else { return .integer(0) }
        if let rest { expire(.lock(key), ttl: rest, at: now) } else { _ = handOver(key, to: nil, at: now) }
        return .integer(1)
    }

    /// A holder whose key is not here comes before all who wait.
    mutating func comeFirst(_ key: LockKey, _ token: LockToken, ttl: Int64, isShared: Bool = false, at now: Instant) -> NodeReply {
        join(
            key, QueuedRequest(member: token, since: 0, listens: false, token: token, ttl: ttl, isShared: isShared), believedFor: 2_000,
            at: now)
        return .integer(0)
    }

    private mutating func join(_ key: LockKey, _ turn: QueuedRequest, believedFor span: Int64, at now: Instant) {
        dropLine(key, at: now)
        var turn = turn
        turn.believedUntil = Self.milliseconds(now) + span
        leave(key, turn.member)
        lineEnds[key] = Self.milliseconds(now) + 2_000
        let place = line(for: key).firstIndex { turn.isAhead(of: $0) } ?? line(for: key).count
        lines[key, default: []].insert(turn, at: place)
    }

    /// Takes back the place that was for this token.
    mutating func leaveLine(_ key: LockKey, _ token: LockToken, _ member: LockToken?) {
        for turn in line(for: key) where turn.token == token && (turn.member == token || turn.member == member) { leave(key, turn.member) }
    }

    mutating func leave(_ key: LockKey, _ member: LockToken) {
        lines[key]?.removeAll { $0.member == member }
        if lines[key]?.isEmpty == true { (lines[key], lineEnds[key]) = (nil, nil) }
    }

    /// The lock is free, or others share it. The first in line who can be told gets it, and those behind him too if all want to share it.
    /// Returns what `own` must know if he is among them.
    mutating func handOver(_ key: LockKey, to own: LockToken?, besideOthers: Bool = false, at now: Instant) -> Int64? {
        var (others, answer) = (besideOthers, Int64?.none)
        while let turn = line(for: key).first {
            let isThere = now.nanoseconds < turn.believedUntil * 1_000_000 && !(others && isSharing(key, turn.token, at: now))
            if isThere, others, !turn.isShared {
                lineEnds[key] = Self.milliseconds(now) + 2_000
                return answer
            }
            leave(key, turn.member)
            guard isThere else { continue }
            let fence = turn.hint > 0 ? propose(key, hint: turn.hint, clamp: turn.clamp, fenceTTL: turn.fenceTTL, at: now) : 0
            if turn.isShared {
                share(key, turn.token, ttl: turn.ttl, at: now)
            } else {
                store(.lock(key), .token(turn.token), ttl: turn.ttl, at: now)
            }
            var isTold = !turn.listens
            if turn.member == own {
                (answer, isTold) = (fence == 0 ? 1 : Int64(fence), true)
            } else if turn.listens, inboxes.contains(turn.member.high) {
                handovers.append((turn, fence, now))
                isTold = true
            }
            if isTold, !turn.isShared { return answer }
            if turn.isShared { others = isTold || isShared(key, without: turn.token, at: now) }
        }
        if !others { keys[.lock(key)] = nil }
        return answer
    }
}
