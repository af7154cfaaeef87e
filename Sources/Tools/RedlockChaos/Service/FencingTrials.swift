import CommandOutput

/// What a run has done to test the fencing of each lock, and what it has left untested.
struct FencingTrials: Sendable {
    struct Row: Encodable, Sendable {
        let lock: String
        var granted = 0
        /// How many frozen holders have lost the lock to another copy.
        var takeovers = 0
        /// How many requests have reached the storage after a successor's.
        var lateRequests = 0
        /// How many held requests the storage has kept from being late: it made the successor wait, or closed their connection.
        var prevented = 0
        /// See `HoldPositions`.
        var positions = 0, testedPositions = 0, midwayPositions = 0
        /// How many turns more time would have allowed.
        var turnsLeft = 0
        /// The positions that lack a turn, and that more time would not bring back.
        var vanishedPositions: [Int] = []
        /// See `HoldPositions.awaitsEnd`.
        var awaitsEnd = false
        /// Whether a leader has held this lock too, and only the holds of other copies had turns.
        var skipsLeader = false

        enum CodingKeys: CodingKey {
            case lock, granted, takeovers, lateRequests, prevented, positions, testedPositions, midwayPositions, turnsLeft
        }
    }

    private static let rowLimit = 1_000
    private static let printedRows = 10
    private static let namedLocks = 3
    /// The row of all locks beyond the limit.
    private static let others = LockPattern("(others)")

    private var byPattern: [LockPattern: Row] = [:]
    /// The `--duration` with which no turn would be left.
    var sufficientDuration = Duration.zero

    subscript(pattern: LockPattern) -> Row {
        get { byPattern[place(of: pattern)] ?? Row(lock: place(of: pattern).text) }
        set { byPattern[place(of: pattern)] = newValue }
    }

    private func place(of pattern: LockPattern) -> LockPattern {
        byPattern.count < Self.rowLimit || byPattern[pattern] != nil ? pattern : Self.others
    }

    var count: Int { byPattern.count }

    /// The locks that were tried most come first.
    var rows: [Row] { byPattern.values.sorted { ($1.takeovers, $0.lock) < ($0.takeovers, $1.lock) } }

    /// What a valid verdict must admit.
    func caveats(hasLateWrites: Bool) -> [String] {
        guard hasLateWrites else { return ["fencing was not tested with a stale write, which --nemesis leaves out"] }
        let rows = rows
        let unseen = Self.names(rows.filter { $0.positions == 0 && !$0.awaitsEnd })
        let endless = Self.names(rows.filter(\.awaitsEnd))
        let sharedWithLeader = Self.names(rows.filter(\.skipsLeader))
        let unbegun = Self.names(rows.filter { $0.turnsLeft > 0 && $0.testedPositions == 0 })
        let unfinished = Self.names(rows.filter { $0.turnsLeft > 0 && $0.testedPositions > 0 })
        let finished = rows.filter { $0.positions > 0 && $0.turnsLeft == 0 && $0.vanishedPositions.isEmpty }
        let untested = Self.names(finished.filter { $0.testedPositions == 0 })
        let incomplete = Self.names(finished.filter { $0.testedPositions > 0 && $0.testedPositions < $0.positions })
        let unaimed = Self.names(finished.filter { $0.testedPositions > 0 && $0.midwayPositions < max($0.testedPositions - 1, 1) })
        let neverLate = Self.names(rows.filter { $0.prevented > 0 && $0.lateRequests == 0 })
        let remedy = "if they keep coming, --duration \(sufficientDuration.argument) would do"
        let caveats: [String?] = [
            endless.map { "fencing was not tested on \($0): no holder was seen to release it (if it is a leader's, add --leader)" },
            unseen.map { "fencing was not tested on \($0): no exclusive holder was seen to use CHAOS_STORAGE" },
            untested.map { "fencing was not tested on \($0): no other copy worked under the lock while a request was held back" },
            neverLate.map { "fencing was not tested on \($0): the data store closed each held connection, or made the successor wait" },
            unbegun.map { "fencing was not tested on \($0): its requests had no turn (\(remedy))" },
            unfinished.map { "fencing was only partly tested on \($0): some requests have not had a turn (\(remedy))" },
            incomplete.map { "fencing was only partly tested on \($0): no other copy worked while some of its requests were held back" },
            sharedWithLeader.map { "fencing was tested on \($0) only in copies that do not lead" },
            unaimed.map { "an unfenced read may go unseen on \($0): the links could not aim between a successor's read and write" },
        ]
        return caveats.compactMap(\.self) + Self.vanished(rows.filter { !$0.vanishedPositions.isEmpty })
    }

    private static func vanished(_ rows: [Row]) -> [String] {
        let named = rows.prefix(namedLocks).map { row in
            let extent = row.testedPositions == 0 ? "not" : "only partly"
            let noun = row.vanishedPositions.count == 1 ? "position" : "positions"
            let numbers = row.vanishedPositions.map(String.init).joined(separator: ", ")
            return "fencing was \(extent) tested on \(Escaping.name(row.lock)): \(noun) \(numbers) never recurred"
        }
        return named + (rows.count > namedLocks ? ["nor did some positions of \(rows.count - namedLocks) more"] : [])
    }

    var table: [String] {
        guard count > 0 else { return [] }
        var table = Table(
            "LOCK", .right("TAKEN"), .right("TAKEOVERS"), .right("LATE REQUESTS"), .right("PREVENTED"), .right("POSITIONS"),
            .right("MIDWAY"))
        for row in rows.prefix(Self.printedRows) {
            let counts = [row.granted, row.takeovers, row.lateRequests, row.prevented].map { "\($0)" }
            let positions = row.positions == 0 ? "–" : "\(row.testedPositions) of \(row.positions)"
            let midway = row.positions <= 1 ? "–" : "\(row.midwayPositions) of \(row.positions - 1)"
            table.add([Escaping.name(row.lock)] + counts + [positions, midway])
        }
        return table.lines() + (count > Self.printedRows ? ["and \(count - Self.printedRows) more in verdict.json"] : [])
    }

    private static func names(_ rows: [Row]) -> String? {
        guard !rows.isEmpty else { return nil }
        let named = rows.prefix(namedLocks).map { Escaping.name($0.lock) }.joined(separator: ", ")
        return rows.count > namedLocks ? "\(named) and \(rows.count - namedLocks) more" : named
    }
}
