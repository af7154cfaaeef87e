package import RedlockCore

// The problem: a new primary pauses because it may lack locks. After a planned failover it lacks none, but nobody can see
// that on the new primary alone.
//
// The idea: ask the former primary. If it has become a replica of the new one without a full synchronization, both show
// its old replication id as `master_replid2`, and the same offset at which that history ended. The new primary then has
// every write of the former one, which can make no more. Such a server is an *heir*, and votes at once (F6).
//
// An example: A has the id `a`, and `FAILOVER` stops its writes at offset 900. B is promoted with the id `b`, and A follows
// it. Both report `master_replid:b`, `master_replid2:a` and `second_repl_offset:901`. Had A written up to 950, it would
// have needed a full synchronization, which erases its `master_replid2`.
//
// A server can follow only one successor in this way, so no term has two heirs.

/// Where a server's data come from, by its `INFO`. A field is nil if the server hides it.
package struct ReplicationHistory: Hashable, Sendable {
    /// The id of the history that the server writes or, as a replica, copies.
    package var id: String?
    /// The id of the history from which that one has branched, and the offset of the branch; -1 if there is none.
    package var previousID: String?
    package var branchOffset: Int64?

    package init(id: String? = nil, previousID: String? = nil, branchOffset: Int64? = nil) {
        self.id = id
        self.previousID = previousID
        self.branchOffset = branchOffset
    }

    package init(_ info: ServerInfo) {
        self.init(
            id: info["master_replid"], previousID: info["master_replid2"], branchOffset: info["second_repl_offset"].flatMap(Int64.init))
    }

    var isComplete: Bool { id != nil && previousID != nil && branchOffset != nil }
}

/// The conditions of rule F6 for one failover. A pure value.
package struct HeirRule {
    private let former: Term
    /// See `TermTracker.hasOutlastedPause`.
    private let hasFormerOutlastedPause: Bool
    private let heir: ReplicationHistory
    /// The time from the start of the former term's last lookup until the new term was in its marker.
    private let gap: Nanoseconds
    private let timing: FailoverTiming

    /// - Parameters:
    ///   - former: what this client last knew of the former term.
    ///   - now: a time at which the new term is in its marker.
    init(former: TermTracker, heir: ReplicationHistory, at now: Instant, timing: FailoverTiming) {
        self.former = former.marker.term
        hasFormerOutlastedPause = former.hasOutlastedPause
        self.heir = heir
        gap = now - former.lastLookupAt
        self.timing = timing
    }

    /// Checks what the client knows without asking the former primary.
    package func checkTerms() throws(HeirObstacle) {
        // A paused server may lack locks of its own predecessor.
        guard hasFormerOutlastedPause else { throw .formerPaused }
        // In a longer gap, the name may have led to a third server for the whole of its pause.
        guard gap < timing.longestGapBeforeHeir else { throw .tooLate }
        guard heir.isComplete else { throw .hiddenReplication }
        guard heir.previousID == former.replicationID, heir.id != heir.previousID else { throw .otherHistory }
    }

    /// Checks the former primary's `INFO`.
    package func checkFormerPrimary(_ info: ServerInfo) throws(HeirObstacle) {
        // A restart may have loaded an old snapshot, which does fit the heir.
        guard info["run_id"] == former.runID else { throw .formerRestarted }
        let history = ReplicationHistory(info)
        guard history.isComplete else { throw .hiddenReplication }
        guard info["role"] == "slave", history.id == heir.id else { throw .notFollowing }
        guard history.previousID == heir.previousID, history.branchOffset == heir.branchOffset else { throw .lostWrites }
        guard let isReadOnly = info["slave_read_only"] else { throw .hiddenReplication }
        guard isReadOnly == "1" else { throw .formerWritable }
    }

    /// Checks a lower bound of the heir's lead. `TermMarker.successionSource` checks the upper bound.
    ///
    /// - Parameter heirTime: a time that the heir had reported before the former primary was asked for `formerTime`.
    package static func checkClocks(heirTime: Nanoseconds, formerTime: Nanoseconds) throws(HeirObstacle) {
        guard heirTime - formerTime <= FailoverTiming.greatestLead else { throw .clockAhead }
    }

    /// Checks another primary's own view of the Cluster, which alone shows that it has been given keys of the locks' slot.
    package static func checkOtherPrimary(_ view: ClusterView, id: Substring, slot: Int) throws(HeirObstacle) {
        guard let myself = view.myself, myself.id == id else { throw .shardSilent }
        guard !myself.isImporting(slot), !myself.owns(slot) else { throw .migration }
    }
}
