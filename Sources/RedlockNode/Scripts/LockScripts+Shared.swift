/// The scripts of shared locks (Protocol.md#shared-locks).
///
/// The key of a shared lock has the value `redlock.shared`, so everybody else sees that it is taken. `redlock.readers:K` is a sorted set
/// of the values of those who share it, each with its own expiry in milliseconds. The key expires with the last of them.
extension LockScripts {
    /// ARGV: token, ttl ms. Joins those who share the lock, or takes it if it is free. Returns 1, or 0 if one client has it alone. It also
    /// returns 0 if somebody waits, who would never get the lock otherwise.
    package static let acquireShared = LockScript(
        name: "acquireShared",
        source: """
            local holder = redis.pcall('GET', KEYS[1])
            if type(holder) == 'table' then return string.find(holder.err, 'WRONGTYPE', 1, true) and 0 or holder end
            if holder and holder ~= 'redlock.shared' or redis.call('EXISTS', 'redlock.line:' .. KEYS[1]) == 1 then return 0 end
            \(share)
            if redis.call('ZSCORE', readers, ARGV[1]) then return 0 end
            share(ARGV[1], ARGV[2])
            return 1
            """,
        digest: "28c9ee6a0cf1fd3512e8f5e56545b413b720668b")

    /// ARGV: token, ttl ms. Lets the client share the lock for longer, as the extend script does for one who has it alone. If this client
    /// has it alone, others may share it from now on. Returns 1 if extended, 2 if stored again, 0 if another client has the lock.
    package static let extendShared = LockScript(
        name: "extendShared",
        source: """
            local holder = redis.pcall('GET', KEYS[1])
            if type(holder) == 'table' then return string.find(holder.err, 'WRONGTYPE', 1, true) and 0 or holder end
            \(share)
            -- Redis refuses only the first write if its memory is full, and no ZREM.
            redis.call('ZREM', readers, '')
            if holder == ARGV[1] then
              share(ARGV[1], math.max(ARGV[2], redis.call('PTTL', KEYS[1])))
              \(handOver)
              pcall(handOver, '', true)
              return 1
            end
            local known = holder == 'redlock.shared' and redis.call('ZSCORE', readers, ARGV[1])
            local function isTaken(value)
              return type(redis.pcall('GET', 'redlock.broken:' .. KEYS[1] .. ':' .. value)) == 'string'
            end
            if not known and (isTaken('redlock.shared') or isTaken(ARGV[1])) then return 0 end
            if holder and holder ~= 'redlock.shared' then
              \(joinLine)
              pcall(joinLine, ARGV[1], 0, 2, 2000, '0 0 0')
              return 0
            end
            share(ARGV[1], ARGV[2])
            return known and 1 or 2
            """,
        digest: "034c886dfe28190119d4455f8456fa8419d288d8")

    /// ARGV: token[, who stood in line with it, or ''[, ms]]. Leaves those who share the lock, after that time if there is one. The last
    /// one hands it on, or deletes it. Takes the place in line back too. Returns 1, or 0 if the client does not share the lock.
    package static let releaseShared = LockScript(
        name: "releaseShared",
        source: """
            \(leaveLine)
            local holder = redis.pcall('GET', KEYS[1])
            \(share)
            if ARGV[3] and (holder == ARGV[1] or holder == 'redlock.shared' and redis.call('ZSCORE', readers, ARGV[1])) then
              redis.call('ZREM', readers, ARGV[1])
              share(ARGV[1], ARGV[3])
              return 1
            end
            if holder == 'redlock.shared' then
              local left = redis.call('ZREM', readers, ARGV[1])
              if isShared() then return left end
            elseif holder ~= ARGV[1] then
              return type(holder) == 'table' and not string.find(holder.err, 'WRONGTYPE', 1, true) and holder or 0
            end
            \(handOver)
            if not pcall(handOver, '', false) and redis.call('GET', KEYS[1]) == holder and not isShared() then
              redis.call('DEL', KEYS[1])
            end
            return 1
            """,
        digest: "9a53965109f7e56da2b3fbf4c54390b97b9950a9")

    /// What the scripts know about those who share a lock.
    static let share = """
        local readers = 'redlock.readers:' .. KEYS[1]
        -- Whether somebody shares the lock. The key lasts as long as the last of them.
        local function isShared()
          local time = redis.call('TIME')
          redis.call('ZREMRANGEBYSCORE', readers, '-inf', string.format('(%.0f', time[1] * 1000 + math.floor(time[2] / 1000)))
          local last = redis.call('ZREVRANGE', readers, 0, 0, 'WITHSCORES')[2]
          if not last then return false end
          redis.call('SET', KEYS[1], 'redlock.shared', 'PXAT', last)
          redis.call('PEXPIREAT', readers, last)
          return true
        end
        -- Lets somebody share the lock, for this time at least.
        local function share(value, ttl)
          local time = redis.call('TIME')
          local till = time[1] * 1000 + math.floor(time[2] / 1000) + ttl
          redis.call('ZADD', readers, 'GT', string.format('%.0f', till), value)
          isShared()
        end
        """
}
