import RedisServers
import Redlock
import RedlockCore

/// Concludes from the commands that the servers execute which locks were taken, because a user's program records no history.
///
/// A *grant* is a value that a quorum has newly stored under one key, with an expiry. An extension is none, even if it stores a lost
/// key again, so a holder that hangs does not pass for progress. Whether the client counted the votes is not known.
struct GrantTally {
    struct Lock: Hashable {
        /// Without a voter's tag.
        let key: String
        let value: String
    }

    private struct Vote {
        let key, value: String
        var ttl = Duration.zero
        /// Whether this is certainly an acquisition, and no extension.
        var isAcquisition = false
    }

    private static let generationSize = 50_000
    private static let latestLimit = 16

    private let quorum: Int
    private let hasVoters: Bool
    /// Who has stored each lock. There are two generations, so that a long run can forget the older one.
    private var voters: [Lock: Set<String>] = [:], olderVoters: [Lock: Set<String>] = [:]
    /// Each server's last command from a client. A script's commands follow the one that has started it.
    private var requests: [Int: [String]] = [:]

    private(set) var count = 0
    private(set) var longestTTL = Duration.zero
    /// The most nodes that have stored one lock.
    private(set) var mostVotes = 0
    /// The last grant of each of the keys that were granted last, newest first.
    private(set) var latest: [Lock] = []
    /// The patterns of the keys in `latest`.
    private var patterns: [String: LockPattern] = [:]

    /// - Parameter hasVoters: whether the nodes are a Cluster's voters, which differ by their keys' tags and not by their servers.
    init(nodes: Int, hasVoters: Bool = false) {
        quorum = nodes / 2 + 1
        self.hasVoters = hasVoters
    }

    /// Returns the lock whose quorum this command completes.
    @discardableResult mutating func record(_ command: MonitoredCommand, on server: Int) -> Lock? {
        if command.address != nil { requests[server] = command.words }
        guard let vote = Self.exclusiveVote(in: command) ?? Self.sharedVote(in: command), !Self.isInternal(vote.key) else { return nil }
        let voter = hasVoters ? String(vote.key.prefix { $0 != "}" }) : "\(server)"
        let lock = Lock(key: hasVoters ? String(vote.key.dropFirst(voter.count + 1)) : vote.key, value: vote.value)
        var known = voters[lock] ?? olderVoters[lock] ?? []
        // Some libraries use one value for all their acquisitions.
        if vote.isAcquisition, known.contains(voter) { known = [] }
        let isNew = known.insert(voter).inserted
        remember(known, of: lock)
        mostVotes = max(mostVotes, known.count)
        guard isNew, known.count == quorum else { return nil }
        if !isRenewal(lock, by: requests[server] ?? []) { count += 1 }
        longestTTL = max(longestTTL, vote.ttl)
        latest = [lock] + latest.filter { $0.key != lock.key }
        patterns[lock.key] = LockPattern(lock.key)
        if latest.count > Self.latestLimit { forgetOldLock() }
        return lock
    }

    /// Prefers a lock whose pattern has others, so that many `orders/*` do not push out the one grant of a leader. The newer half
    /// stays, because it may still be held.
    private mutating func forgetOldLock() {
        let index = latest.dropFirst(Self.latestLimit / 2).lastIndex { lock in patterns.values.count { $0 == patterns[lock.key] } > 1 }
        let forgotten = latest.remove(at: index ?? latest.count - 1)
        patterns[forgotten.key] = nil
    }

    /// Whether a waiter exchanges a lock that was handed over for one with a new token, as it must on a node that fails over.
    private func isRenewal(_ lock: Lock, by request: [String]) -> Bool {
        request.contains(lock.value) && latest.contains { $0.key == lock.key && $0 != lock && request.contains($0.value) }
    }

    private mutating func remember(_ known: Set<String>, of lock: Lock) {
        if voters.count >= Self.generationSize {
            olderVoters = voters
            voters = [:]
        }
        voters[lock] = known
    }

    /// Whether the library or `redlock` takes this lock for itself, so that no work of the service runs under it.
    private static func isInternal(_ key: String) -> Bool {
        if ["redlock.probe:", "redlock.trial:", "redlock.doctor:"].contains(where: { key.contains($0) }) { return true }
        guard let permits = Int(String(key.reversed().prefix(while: \.isNumber).reversed())) else { return false }
        return key.hasSuffix(SemaphoreNames.turnstile(of: "", permits: permits))
    }

    /// `SET key value NX PX ttl`. A script needs no `NX`, because it can check the key itself.
    private static func exclusiveVote(in command: MonitoredCommand) -> Vote? {
        let words = command.words
        guard command.hasStored, words.count >= 5, words[0].uppercased() == "SET" else { return nil }
        guard !LockKey.isReserved(Array(words[1].utf8)), Cooldown(value: Array(words[2].utf8)) == nil else { return nil }
        let options = words.dropFirst(3).map { $0.uppercased() }
        guard options.contains("NX") || command.address == nil,
            let (unit, text) = zip(options, options.dropFirst()).first(where: { $0.0 == "PX" || $0.0 == "EX" }), let amount = Int64(text)
        else { return nil }
        let ttl: Duration = unit == "PX" ? .milliseconds(amount) : .seconds(amount)
        return Vote(key: words[1], value: words[2], ttl: ttl, isAcquisition: options.contains("NX"))
    }

    /// `ZADD redlock.readers:key GT expiry token`, from our scripts for shared locks.
    private static func sharedVote(in command: MonitoredCommand) -> Vote? {
        let words = command.words
        let prefix = "\(LockKey.readersPrefix)"
        guard command.address == nil, words.count == 5, words[0] == "ZADD", words[1].hasPrefix(prefix) else { return nil }
        return Vote(key: String(words[1].trimmingPrefix(prefix)), value: words[4])
    }
}
