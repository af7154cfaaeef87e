package import RedlockCore

/// One server process, with one data set, under one epoch of a node's name (F4). Any change may mean lost locks.
package struct Term: Hashable, Sendable {
    package let runID: String
    package let replicationID: String
    /// The configuration epoch from Sentinel or the Cluster; 0 behind a single address.
    package let epoch: UInt64

    package init(runID: String, replicationID: String, epoch: UInt64) {
        self.runID = runID
        self.replicationID = replicationID
        self.epoch = epoch
    }
}

/// The key in which the clients of a node that fails over record its current term, and when that term began (F2).
///
/// The value is `RUNID REPLID EPOCH SINCE LOOKEDUP ORIGIN`, with both times in microseconds by the server's clock. The
/// key never expires. It is replicated like any other, but on a promoted replica it names another server's term.
package struct TermMarker: Hashable, Sendable {
    package let term: Term
    /// When a client first found this term, from which its pause is counted. Zero if an operator has admitted the term.
    package let since: Nanoseconds
    /// A time before the start of the latest lookup that found this term, so that clients can share lookups (F1b).
    package let lookedUp: Nanoseconds
    /// Whether the server had no marker before, as at first use. If it had one, the node has certainly failed over.
    package let isFirst: Bool

    package init(term: Term, since: Nanoseconds, lookedUp: Nanoseconds, isFirst: Bool) {
        self.term = term
        self.since = since
        self.lookedUp = lookedUp
        self.isFirst = isFirst
    }

    /// Parses the key's value; nil if it has another format.
    package init?(_ text: String) {
        let words = text.split(separator: " ", omittingEmptySubsequences: false)
        guard words.count == 6, let epoch = UInt64(words[2]) else { return nil }
        guard let since = Int64(words[3]), let lookedUp = Int64(words[4]), since >= 0, lookedUp >= 0 else { return nil }
        self.init(
            term: Term(runID: String(words[0]), replicationID: String(words[1]), epoch: epoch),
            since: Self.microsecond * since, lookedUp: Self.microsecond * lookedUp, isFirst: words[5] == "first")
    }

    private static let microsecond = Nanoseconds(1_000)

    /// The name of the marker key. It contains the key prefix, so that it is in the locks' hash slot in a Cluster.
    package static func key(prefix: String) -> String { "\(LockKey.admittedName):\(prefix)" }

    /// The command that records a lookup of `term`, and returns the marker.
    ///
    /// - Parameters:
    ///   - lookedUp: a time of this server that was received before the lookup began; zero if there is none.
    ///   - renameWindow: how recent the marker's last lookup must be for a new replication id to continue its term.
    ///     Zero for a server that was promoted.
    static func command(recording term: Term, lookedUp: Nanoseconds, renameWindow: Nanoseconds, prefix: String) -> [String] {
        let times = [lookedUp, renameWindow].map { "\($0.count / microsecond.count)" }
        return ["EVAL", recordSource, "1", key(prefix: prefix), term.runID, term.replicationID, "\(term.epoch)"] + times
    }

    /// The command that ends the pause of `term`, if the marker still names it. It returns 1 if so, and 0 otherwise.
    ///
    /// This is safe only if no client can hold a lock from an earlier term (A3).
    package static func command(admitting term: Term, prefix: String) -> [String] {
        ["EVAL", admitSource, "1", key(prefix: prefix), "\(term.runID) \(term.replicationID) \(term.epoch) "]
    }

    /// The script of `command(recording:lookedUp:renameWindow:prefix:)`.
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

    /// The script of `command(admitting:prefix:)`.
    package static let admitSource = """
        local term = ARGV[1]
        local marker = redis.call('GET', KEYS[1])
        if not marker or string.sub(marker, 1, #term) ~= term then return 0 end
        redis.call('SET', KEYS[1], term .. '0' .. string.match(marker, '( %S+ %S+)$'))
        return 1
        """
}
