/// The scripts of shared locks, which several readers hold at once (Protocol.md#shared-locks).
///
/// ## The problem
///
/// A lock's key has room for one token and one expiry, but each reader needs its own. Writers, including those of
/// other Redlock libraries, must still see an ordinary lock that is taken.
///
/// ## The idea
///
/// The readers are kept in a sorted set beside the lock. The lock's key gets a placeholder value that matches no token,
/// so `SET NX` refuses writers. After every change to the set, the scripts drop the expired readers and give both keys
/// the expiry of the last reader (R2). The last reader to leave frees the lock (R1).
///
/// ## The keys
///
/// | Name | Type | Content |
/// |---|---|---|
/// | `K` (`lockKey`) | string | `redlock.shared` |
/// | `redlock.readers:K` (`readersKey`) | sorted set | the readers' tokens, scored by expiry in Unix milliseconds |
///
/// Waiting readers use the same queue as waiting writers, which `LockScripts+WaitQueue.swift` describes.
///
/// ## An example
///
/// 1. Reader A acquires K until second 30, and reader B until second 40. K expires at second 40.
/// 2. Writer W is refused and enqueues. From now on new readers are refused, or W might never get the lock.
/// 3. B releases. K expires at second 30, with A.
/// 4. A releases. It was the last reader, so the same call hands K over to W.
extension LockScripts {
    /// The script that adds a reader to a lock that is free or shared.
    ///
    /// The reply is 1, or 0 if a writer holds the lock, if the token is a reader's already, or if any client is in the
    /// wait queue. Without the last rule, a steady stream of readers would starve a waiting writer.
    package static let acquireShared = LockScript(
        name: "acquireShared",
        source: """
            local lockKey = KEYS[1]
            local token = ARGV[1]
            local ttlMs = ARGV[2]

            \(readHolder)
            if holder and holder ~= 'redlock.shared' then return 0 end
            if redis.call('EXISTS', 'redlock.line:' .. lockKey) == 1 then return 0 end

            \(readerSet)
            if redis.call('ZSCORE', readersKey, token) then return 0 end
            addReader(token, ttlMs)
            return 1
            """,
        digest: "a1e2547895cef47eeac563bc625680cad1cb1a6e")

    /// The script that extends a reader's share, or downgrades the caller's exclusive lock to a shared one.
    ///
    /// | Reply | Meaning |
    /// |---|---|
    /// | 1 | The share was extended, or the lock was downgraded. |
    /// | 2 | The node had lost the share, and stored it again. |
    /// | 0 | A writer has the key here, and the caller is put at the head of the wait queue (L7). |
    /// | 0 | An operator released the lease by force, or the key has another type. |
    package static let extendShared = LockScript(
        name: "extendShared",
        source: """
            local lockKey = KEYS[1]
            local token = ARGV[1]
            local ttlMs = ARGV[2]

            \(readHolder)
            \(readerSet)
            -- This ZREM removes nothing. It comes first, so that later writes succeed if the server's memory is full.
            redis.call('ZREM', readersKey, '')

            local isShared = holder == 'redlock.shared'
            if isShared and redis.call('ZSCORE', readersKey, token) then
              addReader(token, ttlMs)
              return 1
            end

            \(queueKeys)
            if holder == token then
              -- A downgrade: the writer becomes a reader that expires no earlier, and waiting readers join it.
              addReader(token, math.max(ttlMs, redis.call('PTTL', lockKey)))
              \(readFloor)
              \(grant)
              \(handOver)
              pcall(handOver, NO_CALLER, true)
              return 1
            end

            -- A forced release of a shared lock leaves one marker for all its readers.
            local function wasReleasedByForce(value)
              local markerKey = 'redlock.broken:' .. lockKey .. ':' .. value
              return type(redis.pcall('GET', markerKey)) == 'string'
            end
            if wasReleasedByForce('redlock.shared') or wasReleasedByForce(token) then return 0 end

            if holder and not isShared then
              \(joinQueue)
              local HEAD_OF_QUEUE = 0
              local SHARED_POLLING = '2'
              local NO_FENCING = '0 0 0'
              pcall(joinQueue, token, HEAD_OF_QUEUE, SHARED_POLLING, ENTRY_LIFETIME_MS, ttlMs, NO_FENCING, token)
              return 0
            end

            -- The node has lost the share.
            addReader(token, ttlMs)
            return 2
            """,
        digest: "fb47b1bbcfb6d7aab596079f5369346cb5954c2a")

    /// The script that removes a reader. The last reader hands the lock over to the first waiter, or deletes the key.
    ///
    /// The script also removes the token's entry from the wait queue. With `keepMs`, the share expires after that time
    /// instead of ending at once. The key may still have the caller's own token, if a downgrade has not reached this
    /// node. The reply is 1 if the script changed the caller's share or freed the lock, and 0 otherwise.
    package static let releaseShared = LockScript(
        name: "releaseShared",
        source: """
            local lockKey = KEYS[1]
            local token = ARGV[1]
            local member = ARGV[2] -- absent or '' if the lease never waited
            local keepMs = ARGV[3] -- optional

            \(queueKeys)
            \(leaveQueue)
            \(readHolder)
            local isShared = holder == 'redlock.shared'
            if not isShared and holder ~= token then return queueError or 0 end

            \(readerSet)
            if keepMs and (holder == token or redis.call('ZSCORE', readersKey, token)) then
              -- The reader is removed first, because addReader never moves an expiry earlier.
              redis.call('ZREM', readersKey, token)
              addReader(token, keepMs)
              return 1
            end
            if isShared then
              local removed = redis.call('ZREM', readersKey, token)
              if removed == 0 and queueError then return queueError end
              if refreshReaders() then return removed end
            end

            -- No reader is left. If the handover fails, the lock must still be released, unless it has a new holder.
            \(readFloor)
            \(grant)
            \(handOver)
            local succeeded = pcall(handOver, NO_CALLER, false)
            if not succeeded and redis.call('GET', lockKey) == holder and not refreshReaders() then
              redis.call('DEL', lockKey)
            end
            return 1
            """,
        digest: "0ba596d87880cdba92b9a39270fa703bdf9cc1fe")

    /// A Lua fragment that defines `readersKey` and the functions that maintain the readers of `lockKey`.
    ///
    /// `refreshReaders` drops the expired readers and returns whether any are left. If so, it marks the lock as shared
    /// until the last of them expires. If not, it leaves the lock's key to its caller.
    ///
    /// `addReader` adds a reader for `ttlMs`, or moves its expiry later, but never earlier.
    static let readerSet = """
        local readersKey = 'redlock.readers:' .. lockKey

        local function refreshReaders()
          local time = redis.call('TIME')
          local nowMs = time[1] * 1000 + math.floor(time[2] / 1000)
          redis.call('ZREMRANGEBYSCORE', readersKey, '-inf', string.format('(%.0f', nowMs))
          local lastExpiryMs = redis.call('ZREVRANGE', readersKey, 0, 0, 'WITHSCORES')[2]
          if not lastExpiryMs then return false end
          redis.call('SET', lockKey, 'redlock.shared', 'PXAT', lastExpiryMs)
          redis.call('PEXPIREAT', readersKey, lastExpiryMs)
          return true
        end

        local function addReader(token, ttlMs)
          local time = redis.call('TIME')
          local nowMs = time[1] * 1000 + math.floor(time[2] / 1000)
          redis.call('ZADD', readersKey, 'GT', string.format('%.0f', nowMs + ttlMs), token)
          refreshReaders()
        end
        """
}
