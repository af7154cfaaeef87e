import RedlockNode

/// What each primary has acknowledged, against which the verdicts of `Inheritance` are checked. A pure value.
struct WriteLedger {
    /// One server's time as a primary under one replication id.
    private struct Tenure {
        let server: Int
        let identity: ServerIdentity
        /// The writes that the server had when it was first seen in this role.
        let inherited: Set<Int>
        var acknowledged: Set<Int> = []
    }

    /// What the rule has said about one former primary and one new primary.
    struct Verdict {
        let former: Int
        let heir: Int
        /// Why the rule has last refused the new primary; nil if it has ever accepted it.
        let obstacle: HeirObstacle?
        /// How many writes of the former primary the new one lacks.
        let missingWrites: Int
    }

    /// Two indices of `tenures`.
    private struct Pair: Hashable {
        let former: Int
        let heir: Int
    }

    /// The obstacle that is taken for an acceptance, to see the search fail.
    private let ignoredObstacle: HeirObstacle?
    private var tenures: [Tenure] = []
    private var accepted: Set<Pair> = []
    private var refused: [Pair: HeirObstacle] = [:]

    init(ignoring obstacle: HeirObstacle?) { ignoredObstacle = obstacle }

    /// Whether `info` comes from a primary whose tenure has been recorded.
    func knows(_ info: ServerInfo) -> Bool { tenure(in: info) != nil }

    mutating func recordPrimary(_ server: Int, as identity: ServerIdentity, having writes: Set<Int>) {
        tenures.append(Tenure(server: server, identity: identity, inherited: writes))
    }

    /// Records a write, with the `INFO` that the server gave in the same atomic step.
    mutating func recordWrite(_ write: Int, acknowledgedWith info: ServerInfo) {
        if let index = tenure(in: info) { tenures[index].acknowledged.insert(write) }
    }

    /// Asks the rule about each current primary as the heir of each tenure of another server, however long ago.
    ///
    /// - Parameter infos: what each server says now.
    mutating func judge(_ infos: [ServerInfo]) {
        for heir in infos.compactMap(tenure(in:)) {
            for (index, former) in tenures.enumerated() where former.server != tenures[heir].server {
                let inheritance = Inheritance(from: former.identity, to: tenures[heir].identity)
                // Most pairs have nothing to do with each other, and would swamp the counts.
                guard (try? inheritance.checkHeir()) != nil else { continue }
                let pair = Pair(former: index, heir: heir)
                do {
                    try inheritance.checkFormerPrimary(infos[former.server])
                    accepted.insert(pair)
                } catch {
                    if error == ignoredObstacle { accepted.insert(pair) } else { refused[pair] = error }
                }
            }
        }
    }

    var verdicts: [Verdict] { accepted.union(refused.keys).map(verdict(on:)) }

    /// An accepted heir that lacks writes; nil if there is none.
    var falseHeir: Verdict? { accepted.lazy.map(verdict(on:)).first { $0.missingWrites > 0 } }

    private func verdict(on pair: Pair) -> Verdict {
        let former = tenures[pair.former]
        let heir = tenures[pair.heir]
        let missing = former.inherited.union(former.acknowledged).subtracting(heir.inherited)
        return Verdict(
            former: former.server, heir: heir.server, obstacle: accepted.contains(pair) ? nil : refused[pair], missingWrites: missing.count)
    }

    private func tenure(in info: ServerInfo) -> Int? {
        guard info["role"] == "master" else { return nil }
        let runID = info["run_id"]
        let replicationID = info["master_replid"]
        return tenures.lastIndex { $0.identity.runID == runID && $0.identity.replicationID == replicationID }
    }
}
