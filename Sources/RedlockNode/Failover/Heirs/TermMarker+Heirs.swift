package import RedlockCore

/// Storing the outcome of a `Succession` in the marker (F6).
///
/// The script also judges the heir's clock, because keys expire by it. It gets a time that the former primary has reported
/// before, so its own time minus that one is an upper bound of its *lead*. The leads of successive heirs add up for a lock
/// that outlives them all. So their sum is kept in a key, which each heir inherits.
extension TermMarker {
    /// The key with the sum of the recent heirs' leads, in microseconds. It shares the marker's hash slot and ACL pattern.
    package static func leadKey(prefix: String) -> String { key(prefix: prefix) + "redlock.lead" }

    /// The command that ends the pause of `term`, unless the server's clock is too far ahead of `formerTime`. It returns the
    /// marker's new value.
    package static func command(declaringHeir term: Term, formerTime: Nanoseconds, _ timing: FailoverTiming, prefix: String) -> [String] {
        let clock = [microseconds(formerTime), microseconds(FailoverTiming.greatestLead), "\(timing.leadLifetime.wholeMilliseconds)"]
        return command(setting: .heir, of: term, prefix: prefix) + clock
    }

    /// The command that stores why `term` pauses. It returns the marker's new value.
    package static func command(noting obstacle: HeirObstacle, of term: Term, prefix: String) -> [String] {
        command(setting: obstacle.rulesOutHeir ? .successor(obstacle) : .candidate(obstacle), of: term, prefix: prefix)
    }

    private static func command(setting origin: Origin, of term: Term, prefix: String) -> [String] {
        // Only an heir needs the lead key. A migrating slot, which Valkey's new primary inherits, rejects a script if one of its
        // keys is missing. So the other commands name the marker twice.
        let keys = [key(prefix: prefix), origin == .heir ? leadKey(prefix: prefix) : key(prefix: prefix)]
        return ["EVAL", successionSource, "2"] + keys + ["\(term.runID) \(term.replicationID) \(term.epoch)", origin.word]
    }

    /// The Lua script of these commands. It changes only a marker that `mayBecomeHeir`, so a late proof cannot end a pause
    /// that has begun again.
    package static let successionSource = """
        local markerKey, leadKey = KEYS[1], KEYS[2]
        local term, origin = ARGV[1], ARGV[2]
        local formerTime, greatestLead, leadTtlMs = tonumber(ARGV[3]), tonumber(ARGV[4]), ARGV[5] -- only for an heir
        local old = redis.call('GET', markerKey)
        local oldTerm, since, lookedUp = string.match(old or '', '^(%S+ %S+ %d+) (%d+) (%d+) candidate%a*$')
        if oldTerm ~= term or since == '0' then return old end
        if origin == 'heir' then
          local time = redis.call('TIME')
          -- Keys have expired by the time in `since`, also if the clock was set back afterwards.
          local ownLead = math.max(math.max(time[1] * 1000000 + time[2], tonumber(since)) - formerTime, 0)
          local lead = ownLead + (tonumber(redis.call('GET', leadKey) or '0') or 0)
          if not (lead <= greatestLead) then return old end
          redis.call('SET', leadKey, string.format('%.0f', lead), 'PX', leadTtlMs)
          since = '0'
        end
        local marker = table.concat({term, since, lookedUp, origin}, ' ')
        redis.call('SET', markerKey, marker)
        return marker
        """
}
