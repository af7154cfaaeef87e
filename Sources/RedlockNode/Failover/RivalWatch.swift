/// Notices a *rival*: a client that reaches the same server through another URL, which breaks assumption B3. A pure value.
struct RivalWatch {
    /// One overwritten marker proves nothing: two lookups can overlap a change of the epoch.
    private static let overwritesThatProveARival = 2

    /// The term that this client's latest lookup has found.
    private var ownTerm: Term?
    /// How often another client has replaced `ownTerm` in the marker by the same server under another epoch.
    private var overwrites = 0

    /// Whether another client keeps restarting the pause, because its URL gives the same server another epoch.
    var hasRival: Bool { overwrites >= Self.overwritesThatProveARival }

    /// The cause and the remedy if `hasRival`.
    static let warning =
        "is paused again and again, because another client reaches the same server through another URL, and so under another "
        + "epoch; use one URL for this prefix, \(SharedSettings.inAllClients)"

    /// Whether another client has found the connected server under another epoch, during the pause that `marked` is in.
    /// Unlike `hasRival`, that may also be a change of the epoch that this client has not seen yet.
    func suspectsRival(marked: Term) -> Bool { overwrites > 0 || (marked.runID == ownTerm?.runID && marked.epoch != ownTerm?.epoch) }

    /// Forgets earlier overwrites of the marker, because they have not kept the pause from ending.
    mutating func pauseIsOver() { overwrites = 0 }

    /// Records the term that a lookup has found, beside the one that the marker named before.
    ///
    /// - Returns: `warning`, when a rival has just been proved.
    mutating func recordLookup(of term: Term, marked: Term) -> String? {
        guard term == ownTerm else {
            ownTerm = term
            overwrites = 0
            return nil
        }
        guard marked.runID == term.runID, marked.epoch != term.epoch else { return nil }
        overwrites += 1
        return overwrites == Self.overwritesThatProveARival ? Self.warning : nil
    }
}
