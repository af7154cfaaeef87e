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
    /// How a term began. It is stored as one word of letters, which clients that do not know it preserve.
    package enum Origin: Hashable, Sendable {
        /// Neither the server nor a client that has connected to it knew of an earlier marker, as at first use.
        case first
        /// The node is not new, but its server had no marker of another server: it has lost its data, or only its epoch or
        /// its data set has changed.
        case reset
        /// The server had the marker of another one, whose pause was over. It may yet prove to be an heir, despite the latest
        /// obstacle.
        case candidate(HeirObstacle?)
        /// The server has replaced another one, and no client may declare it an heir.
        case successor(HeirObstacle)
        /// A client has proved that the server has all data of the former primary, so it does not pause (F6).
        case heir

        private static let candidateWord = "candidate"
        private static let successorWord = "successor"

        package init(word: some StringProtocol) {
            let obstacle = { (stem: String) in HeirObstacle(rawValue: String(word.dropFirst(stem.count))) }
            if word.hasPrefix(Self.candidateWord) {
                self = .candidate(obstacle(Self.candidateWord))
            } else if word.hasPrefix(Self.successorWord) {
                self = .successor(obstacle(Self.successorWord) ?? .otherVersion)
            } else {
                self = word == "first" ? .first : word == "heir" ? .heir : .reset
            }
        }

        package var word: String {
            switch self {
            case .first: "first"
            case .reset: "reset"
            case .candidate(let obstacle): Self.candidateWord + (obstacle?.rawValue ?? "")
            case .successor(let obstacle): Self.successorWord + obstacle.rawValue
            case .heir: "heir"
            }
        }
    }

    package let term: Term
    /// When a client first found this server as the primary, by the server's clock. The pause is counted from this time.
    /// Zero for an heir, and if an operator has ended the pause with `redlock admit`.
    package let since: Nanoseconds
    /// A server time shortly before any client last began a lookup that confirmed this primary. Other clients can
    /// rely on that lookup instead of making their own (rule F1b).
    package let lookedUp: Nanoseconds
    package let origin: Origin

    package init(term: Term, since: Nanoseconds, lookedUp: Nanoseconds, origin: Origin) {
        self.term = term
        self.since = since
        self.lookedUp = lookedUp
        self.origin = origin
    }

    /// Whether the node may be new. Otherwise it certainly is not.
    package var isFirst: Bool { origin == .first }

    /// Whether a proof would end this term's pause.
    var mayBecomeHeir: Bool {
        guard case .candidate = origin else { return false }
        return since > .zero
    }

    /// Why no client has proved the server to be an heir; nil if one has, or if none has tried.
    package var obstacle: HeirObstacle? {
        switch origin {
        case .candidate(let obstacle): obstacle
        case .successor(let obstacle): obstacle
        case .first, .reset, .heir: nil
        }
    }

    /// Whether a lookup has still found this term after its pause of this length. A pause that ran out after the name had
    /// moved on proves nothing about the terms since.
    package func hasOutlasted(pause: Nanoseconds) -> Bool { since == .zero || since + pause <= lookedUp }

    /// Parses a stored marker; nil if the text has another format.
    package init?(_ text: String) {
        let words = text.split(separator: " ", omittingEmptySubsequences: false)
        // Only what `recordSource` takes for a marker is one. `Int64` alone would read `-0` as an admission.
        guard words.count == 6, words[2...4].allSatisfy({ $0.utf8.allSatisfy(\.isASCIIDigit) }) else { return nil }
        guard !words[5].isEmpty, words[5].utf8.allSatisfy(\.isASCIILetter) else { return nil }
        guard let epoch = UInt64(words[2]), let since = Int64(words[3]), let lookedUp = Int64(words[4]) else { return nil }
        self.init(
            term: Term(runID: String(words[0]), replicationID: String(words[1]), epoch: epoch),
            since: Self.microsecond * since, lookedUp: Self.microsecond * lookedUp, origin: Origin(word: words[5]))
    }

    private static let microsecond = Nanoseconds(1_000)

    /// The name of the marker's key. It contains the key prefix, so that it is in the locks' hash slot in a Cluster.
    package static func key(prefix: String) -> String { "\(LockKey.admittedName):\(prefix)" }

    /// The hash slot of the marker, which is that of the locks.
    static func slot(prefix: String) -> Int { ClusterSlots.slot(of: key(prefix: prefix).utf8) }

    /// What a client tells the server after a lookup, besides the term that it has found.
    package struct Evidence {
        /// A time of this server that was received before the lookup began; zero if there is none.
        package var lookedUp = Nanoseconds.zero
        /// How recent the last recorded lookup must be for a new replication id not to count as a failover (F4b). Zero for
        /// a server that was promoted.
        package var renameWindow = Nanoseconds.zero
        /// The term's pause starts again if it began before this time of the server (F2b).
        package var earliestSince = Nanoseconds.zero
        /// Whether the client has seen an earlier marker of this node, so that the node is not new.
        package var knowsEarlierMarker = false
        /// How recent the last recorded lookup must be for a new epoch not to count as a failover (F4c). Zero unless the node is
        /// a `ClusterVoter`.
        package var epochWindow = Nanoseconds.zero
        /// The length of the pause that a term must have outlasted for that, and for having an heir (F6).
        package var pause = Nanoseconds.zero
        /// For an observer, how old the last lookup of another term must be before it replaces that term's marker, and so starts
        /// a whole pause. Until then the script only returns what it would store, because a client may yet avoid the pause.
        package var deferral: Nanoseconds?

        package init() {}
    }

    /// The command that records that a lookup has found `term`. It returns the marker's new value.
    package static func command(recording term: Term, _ evidence: Evidence, prefix: String) -> [String] {
        let times = [evidence.lookedUp, evidence.renameWindow, evidence.earliestSince].map(microseconds)
        let origin = evidence.knowsEarlierMarker ? Origin.reset : .first
        let epochTimes = [evidence.epochWindow, evidence.pause].map(microseconds)
        let command = ["EVAL", recordSource, "1", key(prefix: prefix), term.runID, term.replicationID, "\(term.epoch)"]
        let deferral = evidence.deferral.map { [microseconds($0)] } ?? []
        return command + times + [origin.word] + epochTimes + deferral
    }

    static func microseconds(_ time: Nanoseconds) -> String { "\(time.count / microsecond.count)" }

    /// The command that ends the pause of `term`, if the marker still names it. The command returns 1 if so, and 0 otherwise.
    ///
    /// This is safe only if no client can hold a lock from an earlier term (assumption A3).
    ///
    /// - Parameter onlyIfFirst: whether the marker must also still say that the node may be new.
    package static func command(admitting term: Term, prefix: String, onlyIfFirst: Bool = false) -> [String] {
        let command = ["EVAL", admitSource, "1", key(prefix: prefix), "\(term.runID) \(term.replicationID) \(term.epoch) "]
        return onlyIfFirst ? command + ["first"] : command
    }

    /// The Lua script of `command(recording:_:prefix:)`.
    package static let recordSource = """
        local runID, replicationID, epoch = ARGV[1], ARGV[2], ARGV[3]
        local lookedUp, renameWindow = tonumber(ARGV[4]), tonumber(ARGV[5])
        local earliestSince = tonumber(ARGV[6] or '0')
        local knownOrigin = ARGV[7] or 'first'
        local epochWindow, pause = tonumber(ARGV[8] or '0'), tonumber(ARGV[9] or '0')
        local deferral = tonumber(ARGV[10] or '') -- only for an observer
        local time = redis.call('TIME')
        local now = time[1] * 1000000 + time[2]
        local old = redis.call('GET', KEYS[1])
        local oldRunID, oldReplicationID, oldEpoch, oldSince, oldLookedUp, oldOrigin =
          string.match(old or '', '^(%S+) (%S+) (%d+) (%d+) (%d+) (%a+)$')
        local since, origin = now, old and 'reset' or knownOrigin
        local hasOutlastedPause = oldRunID and (oldSince == '0' or oldSince + pause <= tonumber(oldLookedUp))
        -- The inherited marker shows a pause that has begun again since a client last read it.
        if oldRunID and oldRunID ~= runID then origin = hasOutlastedPause and 'candidate' or 'successorFormerPaused' end
        local isWriteOptional = false
        if oldRunID == runID then
          local age = now - oldLookedUp
          local isNewEpochHarmless = oldReplicationID == replicationID and hasOutlastedPause and age >= 0 and age < epochWindow
          local isSameData = oldReplicationID == replicationID or (age >= 0 and age < renameWindow)
          -- A start in the future shows that the clock was set back. Waiting for it could take any time.
          local isStartCredible = tonumber(oldSince) >= earliestSince and tonumber(oldSince) <= now
          if (oldEpoch == epoch or isNewEpochHarmless) and isSameData and isStartCredible then
            since = tonumber(oldSince)
            if knownOrigin == 'first' or oldOrigin ~= 'first' then origin = oldOrigin end
            if age >= 0 then lookedUp = math.max(lookedUp, tonumber(oldLookedUp)) end
            -- No pause depends on this write, so a server that refuses writes may skip it.
            isWriteOptional = oldReplicationID == replicationID
          end
        end
        local isOtherTerm = oldRunID and (oldRunID ~= runID or oldReplicationID ~= replicationID or oldEpoch ~= epoch)
        -- After an heir or an admitted term, another server is a candidate under any settings.
        local dependsOnSettings = isOtherTerm and (oldRunID == runID or oldSince ~= '0')
        local isDeferred = false
        if deferral and dependsOnSettings then
          isDeferred = math.abs(now - oldLookedUp) < deferral
          if isDeferred and since == now then origin = 'candidateUnrecorded' end
          if not isDeferred and oldRunID ~= runID then origin = 'successorTooLate' end
        end
        local marker = string.format('%s %s %s %.0f %.0f %s', runID, replicationID, epoch, since, lookedUp, origin)
        if isDeferred then return marker end
        local reply = redis.pcall('SET', KEYS[1], marker)
        if not reply.err or isWriteOptional then return marker end
        -- A server whose memory is full accepts the SET after a DEL. Holders need the marker to extend their leases.
        if string.find(reply.err, 'OOM', 1, true) then redis.pcall('DEL', KEYS[1]) end
        redis.call('SET', KEYS[1], marker)
        return marker
        """

    /// The Lua script of `command(admitting:prefix:onlyIfFirst:)`.
    package static let admitSource = """
        local term = ARGV[1]
        local requiredOrigin = ARGV[2] -- optional
        local marker = redis.call('GET', KEYS[1])
        if not marker or string.sub(marker, 1, #term) ~= term then return 0 end
        if requiredOrigin and string.match(marker, '%S+$') ~= requiredOrigin then return 0 end
        redis.call('SET', KEYS[1], term .. '0' .. string.match(marker, '( %S+ %S+)$'))
        return 1
        """
}
