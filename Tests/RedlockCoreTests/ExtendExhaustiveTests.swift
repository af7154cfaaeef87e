import RedlockCore
import TestSupport
import Testing

/// Every order and every outcome of the votes of one extension, compared with the reference.
@Suite(.takesTurns) struct ExtendExhaustiveTests {
    /// The TTL that an extension requests at 2 s, for a lease valid until 9898 ms, and the validity that results from a
    /// grant.
    enum Wish: String, CaseIterable, CustomTestStringConvertible {
        case same, shorter, longer

        var ttl: Nanoseconds { self == .same ? .seconds(10) : self == .shorter ? .seconds(1) : .seconds(60) }
        /// The TTL sent to the nodes. It covers the remaining validity, so that a restored key lasts as long as the
        /// others.
        var sent: Nanoseconds { self == .shorter ? .milliseconds(7980) : ttl }
        var validUntil: Instant { self == .same ? .ms(11_898) : self == .shorter ? .ms(9898) + Nanoseconds(200_000) : .ms(61_398) }
        var testDescription: String { rawValue }
    }

    private static let oldEnd = Instant.ms(9898)
    private static let begun = Instant.ms(2000)
    private static let deadline = Instant.ms(3000)

    // Five nodes run with one TTL only, because the TTL plays no part in counting votes.
    @Test(
        "Every order and outcome of an extension's votes decides as the specification says",
        arguments: (1...4).flatMap { nodes in Wish.allCases.map { (nodes, $0) } } + [(5, Wish.same)])
    func everyOrder(nodes: Int, wish: Wish) {
        var comparison = Comparison()
        for (refusedFirst, fence) in [(false, 0), (true, 0), (false, 7)] as [(Bool, UInt64)] where nodes < 5 || !refusedFirst && fence == 0
        {
            guard let (bench, held) = granted(nodes: nodes, refusedFirst: refusedFirst, fence: fence) else { continue }
            var next = bench
            let sent = next.handle(.extensionRequested(ttl: wish.ttl), at: Self.begun)
            comparison.expect(
                sent, [.send(.extend(token: .a, ttl: wish.sent), to: .all(nodes), round: next.round)], after: "the request")
            walk(next, ReferenceRound(nodes: nodes), held: held, fence: fence, wish, &comparison)
        }
        #expect(comparison.differences.isEmpty)
        for end in ["extended", "taken", "unreachable", "too late"] + (nodes > 1 ? ["contended"] : []) {
            #expect(comparison.seen[end, default: 0] > 0, "never saw \(end)")
        }
    }

    /// Returns a lease granted at 1 ms by a bare quorum, optionally after one refusal, and the nodes that may have its
    /// key.
    private func granted(nodes: Int, refusedFirst: Bool, fence: UInt64) -> (Bench, NodeSet)? {
        var bench = Bench(.usual(nodes: nodes, fencing: fence > 0))
        bench.start()
        var held = NodeSet.all(nodes)
        if refusedFirst {
            guard bench.machine.parameters.quorum.spare > 0 else { return nil }
            bench.vote(0, .refused, at: .ms(1))
            held.remove(NodeID(0))
        }
        for node in held.prefix(bench.machine.parameters.quorum.needed) { bench.vote(node.index, .granted(fence: fence), at: .ms(1)) }
        return (bench, held)
    }

    private func walk(
        _ bench: Bench, _ reference: ReferenceRound, held: NodeSet, fence: UInt64, _ wish: Wish, _ comparison: inout Comparison
    ) {
        var timedOut = bench
        comparison.expect(bench.machine.wakeAt == Self.deadline, "wakes at \(bench.machine.wakeAt as Any) after \(reference.replies)")
        let atDeadline = timedOut.wake(at: Self.deadline)
        let story = Story(reference: reference, held: held, fence: fence, wish: wish)
        story.check(timedOut, atDeadline, verdict: Self.verdict(reference, heldBy: held, overdue: true), at: Self.deadline, &comparison)
        var released = bench
        let given = released.handle(.releaseRequested, at: Self.begun + Nanoseconds(1))
        comparison.expect(
            given,
            [
                .extensionFailed(.notHeld, requested: true),
                .release(token: .a, to: held.union(reference.asked), until: .ms(0)),
            ],
            after: "release while extending, \(reference.replies)")

        for node in 0..<reference.nodes where !reference.replies.contains(where: { $0.node == node }) {
            for fate in Fate.plain {
                let after = reference.adding(node, fate)
                let early = Self.begun + .milliseconds(Int64(after.replies.count))
                for now in fate == .granted(0) ? [early, Self.oldEnd - Nanoseconds(1), Self.oldEnd] : [early] {
                    var next = bench
                    let effects = next.handle(fate.event(of: node, in: bench.round), at: now)
                    let told = Story(reference: after, held: held, fence: fence, wish: wish)
                    if now >= Self.oldEnd {
                        // The vote does not matter, because the lease expired before it arrived.
                        told.checkLost(next, effects, before: reference, &comparison)
                    } else {
                        let verdict = Self.verdict(after, heldBy: held)
                        told.check(next, effects, verdict: verdict, at: now, &comparison)
                        if verdict == .pending, now == early { walk(next, after, held: held, fence: fence, wish, &comparison) }
                    }
                }
            }
        }
    }

    /// The first quorum, which has the key for certain. If one of these nodes refuses, another client may have held the lock. Only nodes of
    /// the first quorum that kept the key can prove that none did. Nil if the holder must stop.
    private static func verdict(_ round: ReferenceRound, heldBy held: NodeSet, overdue: Bool = false) -> ReferenceRound.Verdict? {
        let verdict = round.extensionVerdict(overdue: overdue)
        let continuity = NodeSet(held.prefix(round.majority))
        func answers(_ fate: Fate) -> Int { round.replies.count { $0.fate == fate && continuity.contains(NodeID($0.node)) } }
        guard verdict == .won, answers(.refused) > 0, round.nodes - answers(.granted(0)) >= round.majority else { return verdict }
        if round.replies.count == round.nodes { return nil }
        let answered = round.replies.count { [.granted(0), .refused].contains($0.fate) }
        return !overdue ? .pending : answered < round.majority ? .unreachable : .contended
    }

    private struct Story {
        let reference: ReferenceRound
        let held: NodeSet
        let fence: UInt64
        let wish: Wish

        func check(
            _ bench: Bench, _ effects: [LeaseEffect], verdict: ReferenceRound.Verdict?, at now: Instant, _ comparison: inout Comparison
        ) {
            var expected: [LeaseEffect] = []
            var validUntil = ExtendExhaustiveTests.oldEnd
            switch verdict {
            case .pending: break
            case .won:
                comparison.saw("extended")
                expected = [.extended(requested: true)]
                validUntil = wish.validUntil
            case nil: return checkStopped("doubted", bench, effects, &comparison)
            case .contended where reference.isTaken: return checkStopped("taken", bench, effects, &comparison)
            case .contended:
                comparison.saw("contended")
                expected = [.extensionFailed(.contended, requested: true)]
            case .unreachable:
                comparison.saw("unreachable")
                expected = [.extensionFailed(.unreachable, requested: true)]
            }
            comparison.expect(effects, expected, after: "\(reference.replies) at \(now.text)")
            comparison.expect(bench.machine.holding?.validUntil == validUntil, "validity after \(reference.replies) at \(now.text)")
            comparison.expect(bench.machine.isExtending == (verdict == .pending), "extending after \(reference.replies)")
            guard verdict != .pending else { return }
            var released = bench
            let given = released.handle(.releaseRequested, at: now)
            comparison.expect(given, [release(after: reference)], after: "release after \(reference.replies)")
        }

        /// The keys stay, because the holder may still be at work.
        private func checkStopped(_ why: String, _ bench: Bench, _ effects: [LeaseEffect], _ comparison: inout Comparison) {
            comparison.saw(why)
            comparison.expect(effects, [.extensionFailed(.refused, requested: true), .mustStop], after: "\(reference.replies)")
            comparison.expect(bench.machine.holding?.isToldToStop == true, "not told to stop after \(reference.replies)")
        }

        func checkLost(_ bench: Bench, _ effects: [LeaseEffect], before: ReferenceRound, _ comparison: inout Comparison) {
            comparison.saw("too late")
            comparison.expect(
                effects, [.extensionFailed(.notHeld, requested: true), .mustStop, release(after: before), .lost],
                after: "late \(reference.replies)")
            comparison.expect(bench.machine.state == .ended(.lost), "not lost after late \(reference.replies)")
        }

        private func release(after round: ReferenceRound) -> LeaseEffect {
            .release(token: .a, to: held.union(round.asked), until: .distantFuture)
        }
    }
}
