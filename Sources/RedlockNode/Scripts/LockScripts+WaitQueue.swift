/// The scripts that know about waiting in line (Protocol.md#waiting-in-line).
///
/// `redlock.line:K` is a sorted set of those who wait for lock K, by the time of their first request. `redlock.turn:K` has what each of
/// them wants: its kind; until when it counts as still there; the ttl; hint, clamp and ttl for the fencing counter; and the lock's value.
/// The kind is 1 if it listens, and 2 more if it would share the lock; or 5 if it listens, and the message must have a proof: the server's time,
/// and which data it has. A server that becomes a replica replaces all its data, and so the field `data`.
///
/// Both names are made in the scripts, because most releases need neither.
extension LockScripts {
    /// ARGV: token[, who stood in line with it, or ''[, ms]]. Gives the lock back if it is ours: to the first in line, or deletes it.
    /// With a time, the lock stays taken for that long instead. Takes the place in line back too. Returns 1, or 0 if the lock is not ours.
    ///
    /// If it cannot be handed on, because a right is missing for example, it is deleted like any other. If others share the lock, those behind
    /// the one who left the line may share it now.
    package static let release = LockScript(
        name: "release",
        source: """
            local holder = redis.pcall('GET', KEYS[1])
            if redis.pcall('EXISTS', 'redlock.line:' .. KEYS[1]) ~= 1 then
              if holder == ARGV[1] then return ARGV[3] and redis.call('PEXPIRE', KEYS[1], ARGV[3]) or redis.call('DEL', KEYS[1]) end
              return type(holder) == 'table' and not string.find(holder.err, 'WRONGTYPE', 1, true) and holder or 0
            end
            \(leaveLine)
            if holder ~= ARGV[1] and holder ~= 'redlock.shared' then return 0 end
            if holder == ARGV[1] and ARGV[3] then return redis.call('PEXPIRE', KEYS[1], ARGV[3]) end
            \(share)
            \(handOver)
            if holder == 'redlock.shared' then
              pcall(function() handOver('', isShared()) end)
              return 0
            end
            if not pcall(handOver, '', false) and redis.call('GET', KEYS[1]) == holder then redis.call('DEL', KEYS[1]) end
            return 1
            """,
        digest: "7b4c668b23b5517557cb121bb08e5b0b415f87a7")

    /// ARGV: token, ttl ms, who asks, since when in ms, the token given back for this one or '', its kind, hint µs or 0
    /// without fencing, clamp µs, fence ttl ms. Takes the lock if it may and nobody is ahead, and stands in line otherwise. Returns the
    /// proposal for the fencing token, or 1 without fencing; or −1 − PTTL of the other client's key (≤ 0): the grant may follow.
    package static let enqueue = LockScript(
        name: "stand",
        source: """
            local holder = redis.pcall('GET', KEYS[1])
            if type(holder) == 'table' then return string.find(holder.err, 'WRONGTYPE', 1, true) and 0 or holder end
            \(joinLine)
            local function join()
              -- Whoever does not listen asks more often.
              joinLine(ARGV[3], ARGV[4], ARGV[6], ARGV[6] % 2 == 1 and 2000 or 600, ARGV[7] .. ' ' .. ARGV[8] .. ' ' .. ARGV[9])
            end
            if holder and (holder ~= ARGV[5] or holder == '') and holder ~= 'redlock.shared' then
              join()
              return -1 - redis.call('PTTL', KEYS[1])
            end
            \(share)
            \(handOver)
            -- Most who come back to a free lock find that nobody waits. They need no place.
            local isAlone = ARGV[6] ~= '2' and ARGV[6] ~= '3'
            if isAlone and holder ~= 'redlock.shared' and redis.pcall('EXISTS', 'redlock.line:' .. KEYS[1]) == 0 then
              local time = redis.call('TIME')
              local fence = grant(ARGV[1], ARGV[2], false, time[1] * 1000000 + time[2], ARGV[7], ARGV[8], ARGV[9])
              if fence then return fence == '0' and 1 or tonumber(fence) end
            end
            join()
            local others = false
            if holder == 'redlock.shared' then
              redis.call('ZREM', readers, ARGV[5])
              others = isShared()
            end
            return handOver(ARGV[3], others) or -1
            """,
        digest: "ee055038869ab2c1ebee52ac40d199e74f31a56e")

    /// Takes back the place in line that was for this token: that of a client that waited, or of a holder.
    static let leaveLine = """
        for _, member in ipairs({ARGV[1], ARGV[2]}) do
          local turn = member ~= '' and redis.pcall('HGET', 'redlock.turn:' .. KEYS[1], member)
          if type(turn) == 'string' and string.sub(turn, -#ARGV[1]) == ARGV[1] then
            redis.pcall('ZREM', 'redlock.line:' .. KEYS[1], member)
            redis.pcall('HDEL', 'redlock.turn:' .. KEYS[1], member)
          end
        end
        """

    /// Gives the token a place in line under a name. `fencing` is hint, clamp and ttl of the fencing counter.
    ///
    /// The first ZADD changes nothing yet. It fails if the server's memory is full, which Redis checks only before the first write. The first
    /// PEXPIRE fails on a missing right before a key is made that never expires.
    static let joinLine = """
        local function joinLine(member, since, kind, trust, fencing)
          local line, turns, time = 'redlock.line:' .. KEYS[1], 'redlock.turn:' .. KEYS[1], redis.call('TIME')
          local till = string.format('%.0f', time[1] * 1000 + math.floor(time[2] / 1000) + trust)
          redis.call('ZADD', line, 'XX', since, member)
          local isNew = redis.call('PEXPIRE', turns, 2000) == 0
          redis.call('HSET', turns, member, table.concat({kind, till, ARGV[2], fencing, ARGV[1]}, ' '))
          if isNew then redis.call('PEXPIRE', turns, 2000) end
          if kind == '5' and (isNew or not redis.call('HGET', turns, 'data')) then
            local data = string.match(tostring(redis.pcall('INFO', 'replication')), 'master_replid:(%x+)')
            if data then redis.call('HSET', turns, 'data', data) end
          end
          redis.call('ZADD', line, since, member)
          redis.call('PEXPIRE', line, 2000)
        end
        """

    /// Hands the lock over. The message goes out last, because nothing may fail after it. A client that does not listen finds out when it
    /// asks again. A message that nobody gets means that the client is gone, so the next one is served.
    static let handOver = """
        -- Gives the lock to the client with this value. Returns its fencing token, or '0' without fencing; nil if it cannot have the lock.
        local function grant(value, ttl, shares, now, hint, clamp, keep)
          local counter, fence = 'redlock.fence:' .. KEYS[1], '0'
          if hint ~= '0' then
            local count = tonumber(redis.call('GET', counter) or '0') or 0
            if not (count < 9007199254740991) then return end
            local proposal = math.max(count + 1, now - clamp, math.min(tonumber(hint), now + clamp))
            fence = proposal == tonumber(hint) and hint or string.format('%.0f', proposal)
            local ahead = proposal - now - clamp
            if ahead > 0 then keep = string.format('%.0f', keep + math.ceil(ahead / 1000)) end
          end
          if shares then share(value, ttl) elseif redis.pcall('SET', KEYS[1], value, 'PX', ttl).err then return end
          if hint ~= '0' then redis.call('SET', counter, fence, 'PX', keep) end
          return fence
        end
        -- The lock is free, or others share it. The first in line who can be told gets it, and those behind him too if all want to share
        -- it. Returns what `own` must know if he is among them.
        local function handOver(own, others)
          local line, turns = 'redlock.line:' .. KEYS[1], 'redlock.turn:' .. KEYS[1]
          local time = redis.call('TIME')
          local now = time[1] * 1000000 + time[2]
          local answer
          while true do
            local first, since = unpack(redis.call('ZPOPMIN', line))
            if not first then break end
            local turn = redis.call('HGET', turns, first)
            local kind, till, ttl, hint, clamp, keep, value =
              string.match(type(turn) == 'string' and turn or '', '^(%d) (%d+) (%d+) (%d+) (%d+) (%d+) (.+)$')
            local shares, isThere = kind == '2' or kind == '3', value and now < till * 1000
            -- Whoever shares the lock already is not told again. If he cannot be told, his share must stay.
            if others and redis.call('ZSCORE', readers, value or '') then isThere = false end
            if isThere and others and not shares then
              redis.call('ZADD', line, since, first)
              redis.call('PEXPIRE', line, 2000)
              return answer
            end
            redis.pcall('HDEL', turns, first)
            if isThere then
              local fence = grant(value, ttl, shares, now, hint, clamp, keep)
              if not fence then break end
              local isTold = kind == '0' or kind == '2'
              if first == own then
                answer, isTold = hint == '0' and 1 or tonumber(fence), true
              elseif not isTold then
                local told = string.sub(first, 17, 32) .. ' ' .. fence .. ' ' .. string.sub(value, 1, 32)
                local data = kind == '5' and redis.call('HGET', turns, 'data')
                if data then told = told .. ' ' .. string.format('%.0f', now) .. ' ' .. data end
                local inbox = 'redlock.inbox:' .. string.sub(first, 1, 16)
                local listeners = redis.pcall('PUBLISH', inbox, told)
                -- Whoever watches all channels is not the client.
                local named = redis.pcall('PUBSUB', 'NUMSUB', inbox)
                isTold = type(listeners) == 'number' and (named[2] or listeners) > 0
              end
              if isTold and not shares then return answer end
              if isTold then
                others = true
              elseif shares then
                redis.call('ZREM', readers, value)
                others = isShared()
              end
            end
          end
          if not others then redis.call('DEL', KEYS[1]) end
          return answer
        end
        """
}
