/// Decides which of a lock's requests to the storage is made late next.
///
/// A *hold* lasts from a grant to its release, and a request's *position* is its number within the hold, from 1. The harness cannot
/// tell a write from a read or a login, so it takes each position in turn. It begins with the last one, because time may run out, and
/// writes tend to come last. For a hold of `GET`, `SET`, `RPUSH`, it watches one hold, and then takes positions 3, 2 and 1.
struct HoldPositions: Sendable {
    /// How many holds are remembered, because those of several keys may overlap.
    private static let memory = 64
    /// For how many holds a position is waited for, before a lower one gets its turn.
    private static let awaitedHolds = 3

    private var holds: [(grant: Int, requests: Int)] = []
    /// Each copy's first hold. That often logs in, so it may have positions that never come again.
    private var firstGrants: [Int: Int] = [:]
    /// The last position of any other hold.
    private var lastPosition = 0
    /// The turns that each position has had. One without a successor counts half, so that it is repeated, but not forever.
    private var turns: [Int: Double] = [:]
    private var tested: Set<Int> = []
    private let cycle: Int?

    /// - Parameter cycle: for holds that never end, the number of requests after which positions start from 1 again.
    init(cycle: Int? = nil) { self.cycle = cycle }

    /// How many positions there are.
    var count: Int { max(length(of: holds.suffix(Self.awaitedHolds)), lastPosition, tested.max() ?? 0) }
    var testedCount: Int { tested.count }

    /// Counts a request in the hold that began with this grant, and returns its position.
    mutating func countRequest(of copy: Int, after grant: Int) -> Int {
        let earlier = holds.first { $0.grant == grant }?.requests ?? 0
        holds = holds.filter { $0.grant != grant }.suffix(Self.memory - 1) + [(grant, earlier + 1)]
        let position = earlier % (cycle ?? .max) + 1
        if firstGrants[copy] == nil { firstGrants[copy] = grant }
        if firstGrants[copy] != grant { lastPosition = max(lastPosition, position) }
        return position
    }

    /// Whether the request that was counted last is to be made late, if each position is to have `rounds` turns.
    func isDue(_ position: Int, rounds: Int) -> Bool {
        let expected = length(of: holds.dropLast().suffix(Self.awaitedHolds))
        guard expected > 0 else { return false }
        // A position that few holds reach is taken when it comes.
        if position > expected { return turns[position, default: 0] < 1 }
        return position == next(upTo: expected, rounds: rounds)
    }

    func hasFinished(rounds: Int) -> Bool { next(upTo: count, rounds: rounds) == nil }

    mutating func noteTurn(of position: Int, hadSuccessor: Bool) {
        turns[position, default: 0] += hadSuccessor ? 1 : 0.5
        if hadSuccessor { tested.insert(position) }
    }

    private func next(upTo last: Int, rounds: Int) -> Int? {
        let open = stride(from: last, to: 0, by: -1).filter { turns[$0, default: 0] < Double(rounds) }
        return open.min { Int(turns[$0, default: 0]) < Int(turns[$1, default: 0]) }
    }

    private func length(of holds: ArraySlice<(grant: Int, requests: Int)>) -> Int { cycle ?? holds.map(\.requests).max() ?? 0 }
}
