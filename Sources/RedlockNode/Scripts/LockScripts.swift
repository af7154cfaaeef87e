/// A Lua script that runs atomically on one node, and the SHA-1 digest that EVALSHA uses for it.
///
/// The digest is written here instead of computed. SCRIPT LOAD answers with the node's own digest, and the handshake fails if the
/// two differ.
package struct LockScript: Hashable, Sendable {
    package let name: String
    package let source: String
    package let digest: String
}

/// All Lua of this package (Protocol.md#node-scripts). KEYS[1] is the lock; KEYS[2], if given, its fencing counter.
///
/// Each script reads and checks everything before it writes, because Lua on Redis has no rollback. SET NX is the exception: it
/// checks and writes in one step. GET fails for a key of another type, which counts as another client's lock, so it is called with
/// `pcall`. Any other failure of GET is returned.
///
/// Where possible, a counter is stored as the text that came with the call, because formatting a number costs as much as the SET.
/// Otherwise the format is `%.0f`: Lua's default would turn microseconds into 1.7637000001235e+15.
package enum LockScripts {
    package static let all = [acquire, raise, extend, release, enqueue, acquireShared, extendShared, releaseShared]

    /// ARGV: token, ttl ms, hint µs, clamp µs, fence ttl ms. Takes the lock if it is free, and proposes a fencing token. Returns
    /// the proposal (> 0), or −1 − PTTL of the other client's key (≤ 0).
    ///
    /// A key that already has this very token counts as another client's. No request is ever sent twice, so another client must
    /// have the same token: a copy of this virtual machine, for example. A counter of 2^53 or more is an error, because Lua counts
    /// in doubles and would propose the same number again.
    ///
    /// `SET`, `ZADD` and `PEXPIRE` without a script would cost a server a third less CPU. But they need eight more rules, and counters that
    /// older clients cannot read.
    package static let acquire = LockScript(
        name: "acquire",
        source: """
            local counter = tonumber(redis.call('GET', KEYS[2]) or '0') or 0
            if not (counter < 9007199254740991) then return {err = 'COUNTER is 2^53 or more'} end
            if not redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then
              return -1 - redis.call('PTTL', KEYS[1])
            end
            local time = redis.call('TIME')
            local now = time[1] * 1000000 + time[2]
            local hint = tonumber(ARGV[3])
            local proposal = math.max(counter + 1, math.max(now - ARGV[4], math.min(hint, now + ARGV[4])))
            -- If the clock was set back, the counter lives until the clock has caught up, and as long as usual after that.
            local ahead = proposal - now - ARGV[4]
            local ttl = ahead > 0 and string.format('%.0f', ARGV[5] + math.ceil(ahead / 1000)) or ARGV[5]
            redis.call('SET', KEYS[2], proposal == hint and ARGV[3] or string.format('%.0f', proposal), 'PX', ttl)
            return proposal
            """,
        digest: "4eda90f90e58d91e9b2c1c515bc60ec273e261af")

    /// ARGV: token, fencing token, fence ttl ms. Stores the agreed fencing token if the lock is still ours (C9). Returns 1, or 0 if
    /// the lock is not ours.
    package static let raise = LockScript(
        name: "raise",
        source: """
            local holder = redis.pcall('GET', KEYS[1])
            if holder ~= ARGV[1] then
              return type(holder) == 'table' and not string.find(holder.err, 'WRONGTYPE', 1, true) and holder or 0
            end
            local counter = tonumber(redis.call('GET', KEYS[2]) or '0') or 0
            local time = redis.call('TIME')
            local ahead = math.max(counter, ARGV[2]) - time[1] * 1000000 - time[2]
            local ttl = string.format('%.0f', ARGV[3] + math.max(0, math.ceil(ahead / 1000)))
            -- Redis refuses only the first write if its memory is full, and no PEXPIRE.
            redis.call('PEXPIRE', KEYS[2], ttl)
            if counter < tonumber(ARGV[2]) then redis.call('SET', KEYS[2], ARGV[2], 'PX', ttl) end
            return 1
            """,
        digest: "f1a791481ab360330e5683c6268d28113639a60e")

    /// ARGV: token, ttl ms[, fence ttl ms, fencing token]. Moves the expiry later, never earlier (C5), and that of the fencing counter too if
    /// the last two are given. If the node lost the keys, they are stored again, unless an operator took this lease away. Counter and mark
    /// are rarely needed, so they are not among KEYS. The client counts the answer only in the old validity (C6). Returns 1 if extended, 2
    /// if stored again, 0 if another client has the lock here. Then the holder comes first in line.
    package static let extend = LockScript(
        name: "extend",
        source: """
            local holder = redis.pcall('GET', KEYS[1])
            if type(holder) == 'table' then return string.find(holder.err, 'WRONGTYPE', 1, true) and 0 or holder end
            if holder ~= ARGV[1] then
              if type(redis.pcall('GET', 'redlock.broken:' .. KEYS[1] .. ':' .. ARGV[1])) == 'string' then return 0 end
              if holder then
                \(joinLine)
                -- Whoever has the lock here may only wait for it, and give it back soon.
                pcall(joinLine, ARGV[1], 0, 0, 2000, '0 0 0')
                return 0
              end
              redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
              if ARGV[3] then redis.pcall('SET', 'redlock.fence:' .. KEYS[1], ARGV[4], 'PX', ARGV[3], 'NX') end
              return 2
            end
            if redis.call('PTTL', KEYS[1]) < tonumber(ARGV[2]) then redis.call('PEXPIRE', KEYS[1], ARGV[2]) end
            if ARGV[3] then
              local left = redis.pcall('PTTL', 'redlock.fence:' .. KEYS[1])
              if type(left) == 'number' and left < tonumber(ARGV[3]) then redis.pcall('PEXPIRE', 'redlock.fence:' .. KEYS[1], ARGV[3]) end
            end
            return 1
            """,
        digest: "976da9d2c6e200481948866b6bacd4a27d98df1d")

    /// For an operator who takes a lock away. Deletes exactly the value that was shown, and marks the holder's, so that he cannot store
    /// it again. KEYS[2], if given, is the fencing counter. ARGV: the value to delete, or empty; the holder's value, or empty if there
    /// was none; how long the mark lasts, in ms[, fencing token, fence ttl ms]. Returns 1 if deleted, 0 if there was no key, −1 if
    /// another client holds the lock now, −2 for a key of another type.
    ///
    /// There is one mark for each removed value: with one for each key, a second removal would replace the first one's mark, and the old
    /// holder could store its lock again. The mark's name is not among KEYS, because every extension would have to send it. So it does
    /// not work in Cluster mode, or for users who may not read it.
    ///
    /// Sent in full by EVAL, because it is rarely needed.
    package static let breakSource = """
        local holder = redis.pcall('GET', KEYS[1])
        if type(holder) == 'table' then return -2 end
        if holder and holder ~= ARGV[1] then return -1 end
        local counter = KEYS[2] and (tonumber(redis.call('GET', KEYS[2]) or '0') or 0)
        local mark = 'redlock.broken:' .. KEYS[1] .. ':' .. ARGV[2]
        -- Redis refuses only the first write if its memory is full, and no DEL.
        redis.call('DEL', mark)
        redis.pcall('ZREM', 'redlock.line:' .. KEYS[1], ARGV[2])
        if ARGV[2] ~= '' then redis.call('SET', mark, 1, 'PX', ARGV[3]) end
        if holder then redis.call('DEL', KEYS[1]) end
        if holder == 'redlock.shared' then redis.call('DEL', 'redlock.readers:' .. KEYS[1]) end
        if counter then
          local ttl = math.max(redis.call('PTTL', KEYS[2]), ARGV[5])
          redis.call('SET', KEYS[2], string.format('%.0f', math.max(counter, ARGV[4])), 'PX', string.format('%.0f', ttl))
        end
        return holder and 1 or 0
        """
}
