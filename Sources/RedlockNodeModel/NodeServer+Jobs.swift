import RedlockCore
import RedlockNode

/// The compare-and-set of `LockScripts.replace`, with and without the script.
extension NodeServer {
    /// Executes one of the commands of `LockScripts.commands(replacing:with:in:usesScripts:)`; nil for any other command.
    mutating func replyToReplacement(_ name: String, _ words: Words, at now: Instant) -> [UInt8]? {
        let script = LockScripts.replace
        switch name {
        case "SCRIPT" where words.text(2) == script.source:
            node.scripts.insert(script.digest)
            return Self.bulk(Array(script.digest.utf8))
        // EVALSHA digest 1 key expected value
        case "EVALSHA" where words.bytes(1).elementsEqual(script.digest.utf8):
            guard node.scripts.contains(script.digest) else { return Self.error("NOSCRIPT No matching script. Please use EVAL.") }
            return store(words.text(5), in: words.text(3), at: now, replies: (.integer(1), .integer(0))) { $0 ?? "" == words.text(4) }
        case "SET" where words.count == 4 && words.text(3) == "NX":
            if let writeRefusal { return writeRefusal.reply }
            return store(words.text(2), in: words.text(1), at: now, replies: (.status("OK"), .null)) { $0 == nil }
        case "SET" where words.count == 5 && words.text(3) == "IFEQ":
            if let writeRefusal { return writeRefusal.reply }
            return store(words.text(2), in: words.text(1), at: now, replies: (.status("OK"), .null)) { $0 == words.text(4) }
        default: return nil
        }
    }

    /// Stores a text without an expiry, if `isExpected` accepts the key's text, or nil for a missing key.
    private mutating func store(
        _ text: String, in name: String, at now: Instant, replies: (stored: RESPValue, refused: RESPValue),
        if isExpected: (String?) -> Bool
    ) -> [UInt8] {
        if let complaint { return Self.error(complaint) }
        guard acceptWrite() else { return Self.readOnlyError }
        let key = NodeKey.lock(LockKey(name))
        switch node.entry(key, at: now)?.value {
        case .text(let old)? where isExpected(old): break
        case nil where isExpected(nil): break
        default: return replies.refused.encoded
        }
        if let writeRefusal, writeRefusal.refusesDeletions { return writeRefusal.reply }
        _ = node.apply(.set(key, .text(text), ttl: nil), at: now)
        return replies.stored.encoded
    }
}
