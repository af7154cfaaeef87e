import RedlockCore

/// The outcome that a test chooses for one node in a round.
enum Fate: Hashable {
    case granted(UInt64), refused, failed, unknown
    /// The node was unreachable when the round began.
    case down

    static let plain: [Fate] = [.granted(0), .refused, .failed, .unknown]
    static let fenced: [Fate] = [.granted(5), .granted(7), .granted(0), .refused, .failed, .unknown]

    func event(of node: Int, in round: RoundID) -> LeaseEvent {
        let vote: Vote =
            switch self {
            case .granted(let fence): .granted(fence: fence)
            case .refused: .refused
            case .failed: .failed
            case .unknown, .down: .unknown
            }
        return .voted(NodeID(node), vote, round)
    }
}

struct Reply: Hashable {
    let node: Int
    let fate: Fate
}

/// The rules of Protocol.md#client-states in the most obvious form: everything is counted again from the list of replies. It was
/// written from that text, and not from the code.
struct ReferenceRound {
    let nodes: Int
    var fenced = false
    var replies: [Reply] = []

    /// A round that begins while these nodes are down.
    init(nodes: Int, fenced: Bool = false, down: NodeSet = .empty) {
        self.nodes = nodes
        self.fenced = fenced
        replies = down.map { Reply(node: $0.index, fate: .down) }
    }

    enum Verdict: Hashable { case pending, won, contended, unreachable }

    /// The least number that is more than half of them.
    var majority: Int {
        var count = 0
        while 2 * count <= nodes { count += 1 }
        return count
    }

    var grants: [(node: Int, fence: UInt64)] {
        replies.compactMap { reply in
            guard case .granted(let fence) = reply.fate, !fenced || fence > 0 else { return nil }
            return (reply.node, fence)
        }
    }

    /// - Parameter overdue: the time of the round is over, so no more answers will come.
    func verdict(overdue: Bool = false) -> Verdict {
        if grants.count >= majority { return .won }
        let silent = nodes - replies.count
        let best = grants.count + (overdue ? 0 : silent)
        if best >= majority { return .pending }
        // If a quorum had been possible without refusals, another client is in the way.
        return best + refusals >= majority ? .contended : .unreachable
    }

    var isAnsweredByMajority: Bool { grants.count + refusals >= majority }

    private var refusals: Int { replies.filter { $0.fate == .refused }.count }

    /// For an extension, a majority of refusals proves that the lock was taken away.
    var isTaken: Bool { refusals >= majority }

    /// The verdict on an extension, whose round stays open for as long as that proof is possible.
    func extensionVerdict(overdue: Bool = false) -> Verdict {
        let verdict = verdict(overdue: overdue)
        let isOpen = !overdue && !isTaken && refusals + nodes - replies.count >= majority
        return isOpen && verdict != .won ? .pending : verdict
    }

    var asked: NodeSet { NodeSet.all(nodes).subtracting(NodeSet(replies.filter { $0.fate == .down }.map { NodeID($0.node) })) }

    /// Every node that was asked and did not refuse.
    var mayHold: NodeSet { asked.subtracting(NodeSet(replies.filter { $0.fate == .refused }.map { NodeID($0.node) })) }

    var fence: UInt64 { grants.map(\.fence).max() ?? 0 }
    var fenceHolders: [Int] { grants.filter { $0.fence == fence }.map(\.node) }

    func adding(_ node: Int, _ fate: Fate) -> ReferenceRound {
        var copy = self
        copy.replies.append(Reply(node: node, fate: fate))
        return copy
    }
}

/// Compares effects, and keeps only the first few differences, because one mistake appears thousands of times.
struct Comparison {
    private(set) var steps = 0
    private(set) var differences: [String] = []
    /// How often each kind of end was seen, so that a test that saw nothing cannot pass.
    private(set) var seen: [String: Int] = [:]

    mutating func saw(_ what: String) { seen[what, default: 0] += 1 }

    /// - Parameter what: the story so far; evaluated only where something differs.
    mutating func expect(_ condition: Bool, _ what: @autoclosure () -> String) {
        steps += 1
        if !condition, differences.count < 5 { differences.append(what()) }
    }

    mutating func expect(_ actual: [LeaseEffect], _ expected: [LeaseEffect], after story: @autoclosure () -> String) {
        expect(
            actual.withoutReleaseTimes == expected.withoutReleaseTimes,
            "\(story()):\n  expected \(expected.map(\.text))\n  actual   \(actual.map(\.text))")
    }
}

extension [LeaseEffect] {
    /// How long a release stays owed is not part of the protocol, and has tests of its own.
    fileprivate var withoutReleaseTimes: [LeaseEffect] {
        map { effect in
            guard case .release(let token, let to, _) = effect else { return effect }
            return .release(token: token, to: to, until: .distantFuture)
        }
    }
}
