import CommandOutput
import RedlockNode

/// What the seeds of a `HeirSearch` have found.
struct HeirSearchResult: Encodable, Sendable {
    /// How often the rule has given one verdict.
    struct Tally: Encodable, Sendable {
        var withAllWrites = 0
        var lackingWrites = 0
    }

    struct FalseHeir: Encodable, Sendable {
        let seed: UInt64
        let former: String
        let heir: String
        let missingWrites: Int
        /// The moves since the servers were last in order.
        let moves: [String]
    }

    private(set) var seeds = 0
    private(set) var accepted = Tally()
    /// The refusals, by the name of their obstacle.
    private(set) var refused: [String: Tally] = [:]
    private(set) var falseHeir: FalseHeir?
    var wasInterrupted = false
    /// What the harness could not do.
    var failure: String?

    init() {}

    init(seed: UInt64, ledger: WriteLedger, story: [String]) {
        seeds = 1
        for verdict in ledger.verdicts {
            let tally = verdict.missingWrites == 0 ? Tally(withAllWrites: 1) : Tally(lackingWrites: 1)
            if let obstacle = verdict.obstacle { refused[obstacle.name, default: Tally()].add(tally) } else { accepted.add(tally) }
        }
        falseHeir = ledger.falseHeir.map {
            FalseHeir(
                seed: seed, former: OperatorRound.name(of: $0.former), heir: OperatorRound.name(of: $0.heir),
                missingWrites: $0.missingWrites, moves: story)
        }
    }

    mutating func add(_ other: HeirSearchResult) {
        seeds += other.seeds
        accepted.add(other.accepted)
        for (name, tally) in other.refused { refused[name, default: Tally()].add(tally) }
        falseHeir = falseHeir ?? other.falseHeir
        failure = failure ?? other.failure
    }

    /// A rule that accepts no heir is never wrong, so such a search shows nothing.
    var word: RunResult.Word {
        guard falseHeir == nil else { return .broken }
        guard failure == nil else { return .harnessFailure }
        return accepted.withAllWrites > 0 && !wasInterrupted ? .valid : .unknown
    }

    var lines: [String] {
        var table = Table("NEW PRIMARIES", .right("WITH ALL WRITES"), .right("LACKING WRITES"))
        let rows = [("accepted as heirs", accepted)] + refused.sorted { $0.key < $1.key }.map { ("refused: \($0.key)", $0.value) }
        for (name, tally) in rows { table.add(name, "\(tally.withAllWrites)", "\(tally.lackingWrites)") }
        return table.lines() + [""] + conclusion
    }

    private var conclusion: [String] {
        if let falseHeir {
            let verdict =
                "broken: \(falseHeir.heir) passed for the heir of \(falseHeir.former), and is missing \(falseHeir.missingWrites) of its writes, after:"
            return [verdict] + falseHeir.moves.map { "  \($0)" }
        }
        if let failure { return ["harness failure: \(failure)"] }
        if wasInterrupted { return ["unknown: the search was interrupted"] }
        guard word == .valid else { return ["unknown: no heir was accepted; run more seeds, on Redis 7 or later or on Valkey"] }
        return ["valid: every accepted heir had all writes (heirs: \(accepted.withAllWrites), seeds: \(seeds))"]
    }
}

extension HeirSearchResult.Tally {
    fileprivate mutating func add(_ other: Self) {
        withAllWrites += other.withAllWrites
        lackingWrites += other.lackingWrites
    }
}
