/// Why a new primary could not be proved to be an heir, and so pauses (F6).
///
/// The raw values are stored in the `TermMarker`, so they must stay, and consist of letters.
package enum HeirObstacle: String, CaseIterable, Error, Sendable {
    /// Never stored: an observer sees this while it leaves the new term to the clients (F7).
    case unrecorded = "Unrecorded"
    case formerPaused = "FormerPaused"
    case formerLostKeys = "FormerLostKeys"
    case tooLate = "TooLate"
    case skippedEpoch = "SkippedEpoch"
    case hiddenReplication = "HiddenReplication"
    case otherHistory = "OtherHistory"
    case formerSilent = "FormerSilent"
    case formerRestarted = "FormerRestarted"
    case notFollowing = "NotFollowing"
    case lostWrites = "LostWrites"
    case possibleSnapshot = "PossibleSnapshot"
    case formerWritable = "FormerWritable"
    case shardSilent = "ShardSilent"
    case migration = "Migration"
    case clockUnproved = "ClockUnproved"
    case clockAhead = "ClockAhead"
    case otherVersion = "OtherVersion"

    /// Whether another try may succeed. A server's I/O threads may count bytes before its offset shows them, which looks like
    /// a snapshot for a moment.
    var isTemporary: Bool { [.formerSilent, .notFollowing, .possibleSnapshot, .shardSilent, .clockUnproved].contains(self) }

    /// Whether the obstacle may be one client's alone, because that client came too late or cannot ask the former primary.
    var mayBeOwnLimit: Bool { [.tooLate, .skippedEpoch, .formerSilent].contains(self) }

    /// Whether no client may try again. A clock that was ahead has expired keys, also if it is corrected before the next try.
    /// Clients that don't watch for evictions would miss the lost keys.
    var rulesOutHeir: Bool { self == .clockAhead || self == .formerLostKeys }

    /// The name in JSON and in metrics, such as `lost_writes`.
    package var name: String { String(rawValue.flatMap { $0.isUppercase ? "_" + $0.lowercased() : String($0) }.dropFirst()) }

    /// The cause, and what avoids the pause next time.
    package var explanation: String {
        switch self {
        case .unrecorded: "no client has found the new primary yet, so its pause has not begun to run out; start a client"
        case .formerPaused: "the old primary was still paused itself; let a pause end before the next failover"
        case .formerLostKeys: "the old primary had recently evicted keys or been flushed; let that pause end before the next failover"
        case .tooLate:
            "no client had confirmed the old primary recently enough; keep a client connected, "
                + "and if maxTTL is not well above failover, raise it, \(SharedSettings.inAllClients)"
        case .skippedEpoch:
            "an epoch was skipped, so there may have been a third primary in between; keep a planned failover short, "
                + "with three hosts in the URL and no failover=; change the URL only \(SharedSettings.inAllClients)"
        case .hiddenReplication:
            "the servers hide fields of INFO, or are older than Redis 7, so no failover of theirs can be proved lossless"
        case .otherHistory: "the new primary did not replicate the old one up to the change, as when a Cluster's slot moves"
        case .formerSilent: "the old primary did not respond; in a planned failover, keep it running and its connections open"
        case .formerRestarted: "the old primary has restarted; in a planned failover, restart it only after it follows the new one"
        case .notFollowing: "the old primary does not replicate the new one; see \"Change the primary\" in the runbook"
        case .lostWrites: "the old primary had writes that the new one is missing; stop its writes before the promotion, as FAILOVER does"
        case .possibleSnapshot:
            "the old primary may have loaded a snapshot that is missing its last writes; promote the new primary before you demote it"
        case .formerWritable: "the old primary accepts writes as a replica; unless a program needs that, set replica-read-only yes"
        case .shardSilent: "a primary of the Cluster did not report whether it imports the locks' slot; start it, or run `redlock doctor`"
        case .migration: "the locks' slot was migrating; complete a migration before a failover"
        case .clockUnproved:
            "a client's round trip and the lead of the new primary's clock came to over \(FailoverTiming.greatestLead), summed over "
                + "failovers less than twice maxTTL apart; `redlock doctor` on a client's machine measures the round trip"
        case .clockAhead:
            "the new primary's clock was over \(FailoverTiming.greatestLead) ahead of the old one's; let chrony set all clocks"
        case .otherVersion: "a client of another version found the new primary first; upgrade all clients"
        }
    }
}
