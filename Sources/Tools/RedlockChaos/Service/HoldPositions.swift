/// Decides which of a lock's requests to the storage is made late next.
///
/// A *hold* lasts from a grant to its release, and a request's *position* is its number within the hold, from 1. The harness cannot
/// tell a write from a read or a login, so it takes each position in turn. It begins with the last one, because time may run out, and
/// writes tend to come last. For a hold of `GET`, `SET`, `RPUSH`, it watches one hold, and then takes positions 3, 2 and 1. Then it
/// takes 3 and 2 again, to deliver them midway (see `Overtaking`).
///
/// A leader's hold has no last position. So a lock counts as *endless* until its holds are seen to end without a freeze. With
/// `--leader`, an endless lock's positions repeat in a cycle, and otherwise it gets no turns.
struct HoldPositions: Sendable {
    struct Turn: Hashable {
        let position: Int
        var isMidway = false
    }

    private struct Hold {
        let grant, requests: Int
        /// Whether its copy also held an endless lock, whose requests may have shifted the positions.
        let isMixed: Bool
    }

    /// This many consecutive requests stand for a leader's work.
    private static let leaderCycle = 6
    /// How many holds are remembered, because those of several keys may overlap.
    private static let memory = 64
    /// For how many holds a position is waited for, before a lower one gets its turn.
    private static let awaitedHolds = 3

    private var holds: [Hold] = []
    /// Each copy's first hold. That often logs in, so it may have positions that never come again.
    private var firstGrants: [Int: Int] = [:]
    /// The last position of any other hold that is not mixed.
    private var lastPosition = 0
    /// When each position was last seen, counted from the start of the late writes.
    private var lastSeen: [Int: Duration] = [:]
    /// How often each turn was taken. One that has missed its aim counts in part, so that it is repeated, but not forever.
    private var taken: [Turn: Double] = [:]
    /// The turns that have met their aim.
    private(set) var tested: Set<Turn> = []
    private(set) var isEndless = true
    private var endedHolds = 0
    private let mayBeLeader: Bool

    init(mayBeLeader: Bool = false) { self.mayBeLeader = mayBeLeader }

    /// Whether the lock has no positions, because it is endless and has no cycle.
    var awaitsEnd: Bool { isEndless && !mayBeLeader }
    private var cycle: Int? { isEndless && mayBeLeader ? Self.leaderCycle : nil }
    /// The holds that are measured and aimed at. Mixed ones serve only if there are no others.
    private var usableHolds: [Hold] { isEndless || holds.allSatisfy(\.isMixed) ? holds : holds.filter { !$0.isMixed } }
    var skipsMixedHolds: Bool { usableHolds.count < holds.count }

    /// How many positions there are.
    var count: Int {
        if isEndless { return cycle ?? 0 }
        return max(length(of: usableHolds.suffix(Self.awaitedHolds)), lastPosition, tested.map(\.position).max() ?? 0)
    }
    /// The turns that are still to be taken once.
    var turnsLeft: [Turn] { openTurns(upTo: count, rounds: 1) }
    /// Whether requests were held back, and no successor ever came.
    var lacksSuccessors: Bool { !taken.isEmpty && tested.isEmpty }

    /// Whether more time would bring this position back. A lazy login comes only in first holds, and a migration only early on.
    func recurs(_ position: Int, at time: Duration) -> Bool {
        let isOnlyInFirstHolds = !isEndless && lastPosition > 0 && position > lastPosition
        return !isOnlyInFirstHolds && lastSeen[position, default: .zero] >= time / 2
    }

    /// The position of the next request in the hold that began with this grant.
    func nextPosition(after grant: Int) -> Int { requests(after: grant) % (cycle ?? .max) + 1 }

    /// Counts a request in the hold that began with this grant, and returns its position.
    mutating func countRequest(of copy: Int, after grant: Int, isMixed: Bool = false, at time: Duration = .zero) -> Int {
        let position = nextPosition(after: grant)
        lastSeen[position] = time
        let hold = Hold(grant: grant, requests: requests(after: grant) + 1, isMixed: isMixed)
        holds = holds.filter { $0.grant != grant }.suffix(Self.memory - 1) + [hold]
        if firstGrants[copy] == nil { firstGrants[copy] = grant }
        if firstGrants[copy] != grant, !isMixed { lastPosition = max(lastPosition, hold.requests) }
        return position
    }

    /// Notes that a hold has ended, although its copy was not frozen.
    ///
    /// A stall of the machine can end a term. So where a leader is expected, one end proves nothing, and even a few do not if no
    /// other lock can be the leader's.
    mutating func noteEnd(isLastEndlessLock: Bool = false) {
        endedHolds += 1
        let endsOfOrdinaryLock = isLastEndlessLock ? 8 : 2
        guard isEndless, !mayBeLeader || endedHolds >= endsOfOrdinaryLock else { return }
        isEndless = false
        // A position in the cycle was not the same request as that position is now.
        taken = [:]
        tested = []
    }

    /// The turn for the request that was counted last, if each turn is to be taken `rounds` times. Nil if the request is to pass.
    func dueTurn(at position: Int, rounds: Int) -> Turn? {
        let usable = usableHolds
        guard !awaitsEnd, usable.last?.grant == holds.last?.grant else { return nil }
        let expected = length(of: usable.dropLast().suffix(Self.awaitedHolds))
        guard expected > 0 else { return nil }
        // A position that few holds reach is taken when it comes.
        if position > expected { return openTurns(upTo: position, rounds: 1).first { $0.position == position } }
        let next = openTurns(upTo: expected, rounds: rounds).min { Int(taken[$0, default: 0]) < Int(taken[$1, default: 0]) }
        return next?.position == position ? next : nil
    }

    func hasFinished(rounds: Int) -> Bool { !awaitsEnd && openTurns(upTo: count, rounds: rounds).isEmpty }

    mutating func note(_ turn: Turn, hasMetAim: Bool) {
        // A midway turn misses whenever the leader happens to be the successor.
        let tries: Double = turn.isMidway && mayBeLeader && skipsMixedHolds ? 8 : 2
        taken[turn, default: 0] += hasMetAim ? 1 : 1 / tries
        if hasMetAim { tested.insert(turn) }
    }

    private func openTurns(upTo last: Int, rounds: Int) -> [Turn] {
        let plain = stride(from: last, to: 0, by: -1).map { Turn(position: $0) }
        let mayHaveSuccessor = plain.filter { tested.contains($0) || taken[$0, default: 0] < 1 }
        // No read comes before position 1. And in a cycle, a successor's request of the same position may be any other.
        let midway = mayHaveSuccessor.filter { $0.position > 1 && cycle == nil }.map { Turn(position: $0.position, isMidway: true) }
        return (plain + midway).filter { taken[$0, default: 0] < Double(rounds) }
    }

    func requests(after grant: Int) -> Int { holds.first { $0.grant == grant }?.requests ?? 0 }

    private func length(of holds: ArraySlice<Hold>) -> Int { cycle ?? holds.map(\.requests).max() ?? 0 }
}
