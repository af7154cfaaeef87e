import RedlockCore
import RedlockNode

/// What the doctor has seen of a server's append-only file. Nil stands for a fact that the server does not tell. Pure.
///
/// A write that is in the file can still be lost. A script's writes are stored as a transaction, and many versions, such as
/// Redis 7.0 and Valkey 9.1, replay a transaction with the rights of the default user, even if that user is off. After a bare
/// `user default off`, they start without those writes.
struct AppendOnlyFile: Sendable {
    /// Whether the last write and the last rewrite have succeeded.
    var isWritten: Bool?
    /// Whether the default user may make the writes of locks and jobs.
    var isReplayed: Bool?
    /// The setting `appendfsync`: always, everysec or no.
    var syncPolicy: String?
    /// The opposite of the setting `no-appendfsync-on-rewrite`.
    var syncsDuringRewrite: Bool?
    /// How often a sync has taken over 2 s, after which the server's next write waits for the disk.
    var delayedSyncs: Int?

    /// The ACL rules of a default user that replays everything, and as whom nobody can log in.
    static let defaultUserRules = "default off ~* &* +@all"

    /// The commands that ask for all that `INFO` does not tell. They change nothing.
    static func queries(prefix: String) -> [[String]] {
        let key = LockKey("\(prefix)redlock.doctor")
        let writes = [
            ["SET", key.name, "1"], ["PEXPIREAT", key.name, "1"], ["DEL", key.name], ["SET", key.fenceName, "1"],
            ["ZADD", key.readersName, "1", "1"],
        ]
        let settings = [["CONFIG", "GET", "appendfsync"], ["CONFIG", "GET", "no-appendfsync-on-rewrite"]]
        return settings + writes.map { ["ACL", "DRYRUN", "default"] + $0 }
    }

    mutating func read(_ info: ServerInfo) {
        isWritten = Self.areAll([info["aof_last_write_status"], info["aof_last_bgrewrite_status"]], "ok")
        delayedSyncs = info["aof_delayed_fsync"].flatMap { Int($0) }
        // Redis 6 checks no rights while it replays, and has no ACL DRYRUN.
        if info["redis_version"]?.hasPrefix("6.") == true { isReplayed = true }
    }

    /// Reads the replies to ``queries(prefix:)``.
    mutating func read(_ replies: [RESPValue]) {
        syncPolicy = replies[0].items?.last?.text
        syncsDuringRewrite = replies[1].items?.last?.text.map { $0 == "no" }
        // ACL DRYRUN reports a missing right as a string. An error, which has no text, means that it has not run.
        isReplayed = Self.areAll(replies.dropFirst(2).map(\.text), "OK") ?? isReplayed
    }

    /// Whether all answers are `expected`; nil if that depends on a missing one.
    private static func areAll(_ answers: [String?], _ expected: String) -> Bool? {
        if answers.contains(where: { $0 != nil && $0 != expected }) { return false }
        return answers.contains(nil) ? nil : true
    }
}
