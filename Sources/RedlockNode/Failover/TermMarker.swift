package import RedlockCore

/// One server's tenure as the primary of a failover node, identified by its process, its data set and the
/// configuration epoch (rule F4). If any of the three changes, locks may have been lost.
package struct Term: Hashable, Sendable {
    package let runID: String
    package let replicationID: String
    /// The configuration epoch, which Sentinel or the Cluster raises at each failover; 0 for a node that is reached
    /// through a single address.
    package let epoch: UInt64

    package init(runID: String, replicationID: String, epoch: UInt64) {
        self.runID = runID
        self.replicationID = replicationID
        self.epoch = epoch
    }
}

/// The key in which the clients of a failover node record its current *term*: which server is the primary, and
/// since when (rule F2).
///
/// The value is `RUNID REPLID EPOCH SINCE LOOKEDUP ORIGIN`, with both times in microseconds by the server's
/// clock. The key never expires. It is replicated like any other, but on a promoted replica it names another
/// server's term.
package struct TermMarker: Hashable, Sendable {
    package let term: Term
    /// When a client first found this server as the primary, by the server's clock. The primary's quarantine is
    /// counted from this time. Zero if an operator has ended the quarantine with `redlock admit`.
    package let since: Nanoseconds
    /// A server time shortly before any client last began a lookup that confirmed this primary. Other clients can
    /// rely on that lookup instead of making their own (rule F1b).
    package let lookedUp: Nanoseconds
    /// Whether the server had no record of an earlier primary, as when a failover node is first used. If it had
    /// one, the node has certainly failed over.
    package let isFirst: Bool

    package init(term: Term, since: Nanoseconds, lookedUp: Nanoseconds, isFirst: Bool) {
        self.term = term
        self.since = since
        self.lookedUp = lookedUp
        self.isFirst = isFirst
    }

    /// Parses the value of the key that records a failover node's current primary; nil if the text has another
    /// format.
    package init?(_ text: String) {
        let words = text.split(separator: " ", omittingEmptySubsequences: false)
        guard words.count == 6, let epoch = UInt64(words[2]) else { return nil }
        guard let since = Int64(words[3]), let lookedUp = Int64(words[4]), since >= 0, lookedUp >= 0 else { return nil }
        self.init(
            term: Term(runID: String(words[0]), replicationID: String(words[1]), epoch: epoch),
            since: Self.microsecond * since, lookedUp: Self.microsecond * lookedUp, isFirst: words[5] == "first")
    }

    private static let microsecond = Nanoseconds(1_000)

    /// The name of the key that records a failover node's current primary. It contains the key prefix, so that it
    /// is in the locks' hash slot in a Cluster.
    package static func key(prefix: String) -> String { "\(LockKey.admittedName):\(prefix)" }

    /// The command that records in the term marker key that a lookup has found the primary `term`. It returns the
    /// key's new value.
    ///
    /// - Parameters:
    ///   - lookedUp: a time of this server that was received before the lookup began; zero if there is none.
    ///   - renameWindow: how recent the last recorded lookup must be for a new replication id not to count as a
    ///     failover. Zero for a server that was promoted.
    static func command(recording term: Term, lookedUp: Nanoseconds, renameWindow: Nanoseconds, prefix: String) -> [String] {
        let times = [lookedUp, renameWindow].map { "\($0.count / microsecond.count)" }
        return ["EVAL", recordSource, "1", key(prefix: prefix), term.runID, term.replicationID, "\(term.epoch)"] + times
    }

    /// The command that ends the quarantine of the primary `term`, if it is still recorded as the node's current
    /// primary. The command returns 1 if so, and 0 otherwise.
    ///
    /// This is safe only if no client can hold a lock from an earlier primary (assumption A3).
    package static func command(admitting term: Term, prefix: String) -> [String] {
        ["EVAL", admitSource, "1", key(prefix: prefix), "\(term.runID) \(term.replicationID) \(term.epoch) "]
    }

    /// The Lua script that records a failover node's current primary and returns the record, for
    /// `command(recording:lookedUp:renameWindow:prefix:)`.
    package static let recordSource = """
        local runID, replicationID, epoch = ARGV[1], ARGV[2], ARGV[3]
        local lookedUp, renameWindow = tonumber(ARGV[4]), tonumber(ARGV[5])
        local time = redis.call('TIME')
        local now = time[1] * 1000000 + time[2]
        local old = redis.call('GET', KEYS[1])
        local oldRunID, oldReplicationID, oldEpoch, oldSince, oldLookedUp, oldOrigin =
          string.match(old or '', '^(%S+) (%S+) (%d+) (%d+) (%d+) (%a+)$')
        local since, origin, write = now, old and 'successor' or 'first', redis.call
        if oldRunID == runID and oldEpoch == epoch then
          local age = now - oldLookedUp
          -- Only the lookup time changes in the same term, so a server that refuses writes may skip that.
          if oldReplicationID == replicationID then write = redis.pcall end
          if oldReplicationID == replicationID or (age >= 0 and age < renameWindow) then
            since, origin = tonumber(oldSince), oldOrigin
            if age >= 0 then lookedUp = math.max(lookedUp, tonumber(oldLookedUp)) end
          end
        end
        local marker = string.format('%s %s %s %.0f %.0f %s', runID, replicationID, epoch, since, lookedUp, origin)
        write('SET', KEYS[1], marker)
        return marker
        """

    /// The Lua script that ends the quarantine of a failover node's current primary, for
    /// `command(admitting:prefix:)`.
    package static let admitSource = """
        local term = ARGV[1]
        local marker = redis.call('GET', KEYS[1])
        if not marker or string.sub(marker, 1, #term) ~= term then return 0 end
        redis.call('SET', KEYS[1], term .. '0' .. string.match(marker, '( %S+ %S+)$'))
        return 1
        """
}
