package import RedlockCore

/// The arguments of the sweep script.
package struct CounterSweep: Hashable, Sendable {
    package var locks: [LockKey]
    /// The name whose counter is the floor.
    package var floor: LockKey
    /// The client's wall clock, in microseconds.
    package var hint: Int64
    /// How far ahead a counter may be, in microseconds.
    package var lead: Int64
    /// The ttl of a fencing counter, in milliseconds.
    package var fenceTTL: Int64

    package init(_ locks: [LockKey], floor: LockKey = .floor(of: ""), hint: Int64, lead: Int64, fenceTTL: Int64) {
        self.locks = locks
        self.floor = floor
        self.hint = hint
        self.lead = lead
        self.fenceTTL = fenceTTL
    }
}

/// The model of `LockScripts+Sweep.swift`, which explains the script.
extension SimulatedNode {
    mutating func sweep(_ sweep: CounterSweep, at now: Instant) -> NodeReply {
        let nowMicroseconds = now.nanoseconds / 1_000
        var floor = floor(sweep.floor, hint: sweep.hint, fenceTTL: sweep.fenceTTL, at: now)
        let highest = min(max(nowMicroseconds, Int64(floor)) + sweep.lead, sweep.hint + sweep.fenceTTL * 1_000)
        var count: Int64 = 0
        for key in sweep.locks {
            let counter = Int64(clamping: counter(key, at: now))
            guard counter > 0, counter <= highest else { continue }
            let untilPassed = (counter + FencingParameters.sweepMargin.count / 1_000 - nowMicroseconds + 999) / 1_000
            let keep = max(untilPassed, millisecondsOfNeed(forCounterOf: key, at: now))
            guard keep < sweep.fenceTTL else { continue }
            floor = max(floor, UInt64(counter))
            if keep > 0 { expire(.fence(key), ttl: keep, at: now) } else { keys[.fence(key)] = nil }
            count += 1
        }
        if count > 0 { storeCounter(sweep.floor, floor, ttl: sweep.fenceTTL, at: now) }
        return .integer(count)
    }

    /// The floor that is stored as the counter of `key`; 0 if there is none, or if it is too far ahead to be plausible.
    func floor(_ key: LockKey?, hint: Int64, fenceTTL: Int64, at now: Instant) -> UInt64 {
        let floor = key.map { counter($0, at: now) } ?? 0
        return Int64(clamping: floor) - fenceTTL * 1_000 <= max(now.nanoseconds / 1_000, hint) ? floor : 0
    }

    private func millisecondsOfNeed(forCounterOf key: LockKey, at now: Instant) -> Int64 {
        guard let holder = entry(.lock(key), at: now) else { return 0 }
        guard case .cooldown = holder.value else { return .max }
        return Self.pttl(of: holder, at: now)
    }
}
