package import RedlockCore

// The problem: `Inheritance` shows that a new primary has all locks of one former primary. But the name may have led to a
// third server in between, unseen by this client, and that server's votes would be lost.
//
// The idea: a term in between began with a pause, so it has granted nothing if the gap is shorter than that. Its extensions
// count much sooner (F5). So the witnesses' epochs must leave no room for such a term, or else the gap no time.
//
// An example with Sentinel: A is cut off together with its replica B. C is promoted in epoch 1, and a holder extends its lease
// there. The partition moves, B is promoted in epoch 2, and A follows it. B has all of A's data, but lacks that extension.

/// What a client knows about a primary's evictions. A replica deletes the keys that its primary evicts, but doesn't count them.
enum EvictionHistory {
    /// The server hides its count, or the client doesn't pause for evictions.
    case ignored
    /// The server has lost keys within the last quarantine.
    case recent
    /// The server's `evicted_keys`, which has been the same for a whole quarantine.
    case unchanged(count: Int64)
}

/// The conditions of rule F6 for one failover. A pure value.
package struct HeirRule {
    private let inheritance: Inheritance
    private let evictions: EvictionHistory
    /// See `TermTracker.hasOutlastedPause`.
    private let hasFormerOutlastedPause: Bool
    /// The time from the start of the former term's last lookup until the new term was in its marker.
    private let gap: Nanoseconds
    /// Whether only a short `gap` can rule out that a term in between has extended a lease.
    private let needsShortGap: Bool
    private let timing: FailoverTiming

    /// - Parameters:
    ///   - former: what this client last knew of the former term.
    ///   - now: a time at which `heir` is in its marker.
    init(
        former: TermTracker, heir: Term, inheritance: Inheritance, of node: NodeEndpoint, at now: Instant, timing: FailoverTiming,
        evictions: EvictionHistory = .ignored
    ) {
        self.evictions = evictions
        self.inheritance = inheritance
        self.timing = timing
        hasFormerOutlastedPause = former.hasOutlastedPause
        gap = now - former.lastLookupAt
        let isNextEpoch = heir.epoch > 0 && heir.epoch - 1 == former.marker.term.epoch
        // A single address has no epochs, and relies on assumption B6. A voter is never the only node, so F5 does not apply.
        needsShortGap = node.hasWitnesses && node.voter == nil && !isNextEpoch
    }

    /// Checks what the client knows without asking the former primary.
    package func checkTerms() throws(HeirObstacle) {
        // A paused server may lack locks of its own predecessor.
        guard hasFormerOutlastedPause else { throw .formerPaused }
        if case .recent = evictions { throw .formerLostKeys }
        // In a longer gap, the name may have led to a third server for the whole of its pause.
        guard gap < timing.longestGapBeforeHeir else { throw .tooLate }
        try inheritance.checkHeir()
        guard !needsShortGap || gap < timing.longestGapWithoutExtension else { throw .skippedEpoch }
    }

    /// Checks the former primary's `INFO`.
    func checkFormerPrimary(_ info: ServerInfo) throws(HeirObstacle) {
        // The count is compared only once the server is a replica, and so has stopped evicting.
        try inheritance.checkFormerPrimary(info)
        if case .unchanged(let count) = evictions, info.evictedKeys != count { throw .formerLostKeys }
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
