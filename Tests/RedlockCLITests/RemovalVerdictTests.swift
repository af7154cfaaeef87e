import RedlockCore
import RedlockNode
import TestSupport
import Testing

@testable import RedlockCLI

@Suite("The verdict on a release", .takesTurns)
struct RemovalVerdictTests {
    /// An outcome from a letter: `r` released, `b` another holder, `h` a hash, `?` unreachable, `!` unfit, `-` free.
    private static func outcome(_ letter: Character) -> LockRemoval.Outcome {
        let state: LockSnapshot.State =
            switch letter {
            case "r", "b": .held(token: [UInt8](repeating: letter.asciiValue ?? 0, count: 16), ttl: .seconds(1))
            case "h": .wrongType("hash")
            case "?": .unavailable(NodeFault(.notConnected, "is down"))
            case "!": .unavailable(NodeFault(.unfit, "is a replica"))
            default: .free
            }
        return LockRemoval.Outcome(state: state, isReleased: letter == "r")
    }

    @Test(
        "says released only when the nodes that answer leave nobody a quorum",
        arguments: [
            ("rrrrr", "released", "released"), ("rr---", "released", "released"), ("rrr??", "released", "released"),
            ("rr???", "unknown", "unknown"), ("r?!?-", "unknown", "unknown"), ("-----", "free", "free"), ("---??", "free", "free"),
            ("--???", "unknown", "unknown"), ("bbbbb", "not_released", "not_released"), ("b----", "not_released", "not_released"),
            // A release by token considers only its own value. A forced release must leave no holder.
            ("rbbbb", "released", "not_released"), ("rh---", "released", "not_released"), ("h----", "not_released", "not_released"),
            ("b???-", "not_released", "not_released"), ("r", "released", "released"), ("?", "unknown", "unknown"),
            ("rr??", "released", "released"), ("r???", "unknown", "unknown"),
            // A waiting client has a node or two already, and may or may not have a quorum.
            ("rrrrb", "released", "released"), ("rrr?b", "released", "released"), ("rr?bb", "released", "not_released"),
        ] as [(String, String, String)])
    func verdicts(nodes: String, byToken: String, byForce: String) {
        let outcomes = nodes.map(Self.outcome)
        #expect(RemovalVerdict(outcomes, anyHolder: false).name.rawValue == byToken)
        #expect(RemovalVerdict(outcomes, anyHolder: true).name.rawValue == byForce)
    }

    @Test("does not say free while so many nodes may have forgotten the lock that they could hold it")
    func quarantined() {
        func verdict(_ nodes: String, _ quarantined: Int) -> String {
            RemovalVerdict(nodes.map(Self.outcome), anyHolder: true, quarantined: quarantined).name.rawValue
        }
        #expect(["-", "---", "?--"].map { verdict($0, 1) } == ["unknown", "free", "unknown"])
        #expect(verdict("---", 2) == "unknown" && verdict("r--", 2) == "released")
    }

    @Test("determines the exit status")
    func statuses() {
        #expect(
            ["rrr", "---", "bbb", "h--", "???"].map { RemovalVerdict($0.map(Self.outcome), anyHolder: true).name.status } == [
                0, 0, 75, 75, 69,
            ])
    }
}
