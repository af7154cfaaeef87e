/// A compare-and-set for a key that never expires, with which a periodic job's record is written.
extension LockScripts {
    /// The script that stores a value if the key still has the expected one. An empty expectation also matches a missing key.
    /// The script returns 1 if it has written, and 0 otherwise.
    ///
    /// The script makes only one write if it can. Redis saves several as a transaction, which many versions skip when they load the
    /// append-only file if the default user has no permissions.
    ///
    /// It is not among `all`, because most clients never need it.
    package static let replace = LockScript(
        name: "replace",
        source: """
            local key = KEYS[1]
            local expected = ARGV[1]
            local value = ARGV[2]

            if (redis.call('GET', key) or '') ~= expected then return 0 end
            local reply = redis.pcall('SET', key, value)
            if not reply.err then return 1 end
            -- A server whose memory is full accepts the SET after a DEL.
            if string.find(reply.err, 'OOM', 1, true) then redis.call('DEL', key) end
            redis.call('SET', key, value)
            return 1
            """,
        digest: "2f4dee087f990998ac0d06267e6c2ec351cbc460")

    /// The script with which an import replaces the value `ARGV[1]`. The other arguments are those of `SET`, because `replace`
    /// cannot give a cooldown its expiry in the same step.
    package static let replaceWithOptions = LockScript(
        name: "import",
        source: """
            if redis.call('GET', KEYS[1]) ~= ARGV[1] then return false end
            return redis.call('SET', KEYS[1], unpack(ARGV, 2))
            """,
        digest: "b4e65347d0b74bf5ebd1eb5d6250e846e57b2d99")

    /// The commands that replace the value `old`, or nil for a missing key, and do nothing if the key has another.
    ///
    /// They load the script and name it by its digest, because the permissions for locks do not include `EVAL`. If the server
    /// cannot load the script, `ScriptFallback` sends it in full.
    package static func commands(replacing old: [UInt8]?, with new: [UInt8], in key: [UInt8], usesScripts: Bool) -> [[[UInt8]]] {
        func words(_ texts: String...) -> [[UInt8]] { texts.map { Array($0.utf8) } }
        guard usesScripts else {
            let condition = old.map { words("IFEQ") + [$0] } ?? words("NX")
            return [words("SET") + [key, new] + condition]
        }
        return [words("SCRIPT", "LOAD", replace.source), words("EVALSHA", replace.digest, "1") + [key, old ?? [], new]]
    }
}
