import RedlockCore
import TestSupport
import Testing

/// Every order and every outcome of the votes of one attempt, compared with the reference. A path ends where the attempt is
/// decided, because everything after that is the same.
///
/// This is step 3 of the specification: "If and only if the client was able to acquire the lock in the majority of the instances
/// (at least 3), and the total time elapsed to acquire the lock is less than lock validity time, the lock is considered to be acquired."
@Suite(.takesTurns) struct AcquireExhaustiveTests {
    private static let validUntil = Instant.ms(9898)
    private static let justInTime = validUntil - Nanoseconds(1)
    private static let deadline = Instant.ms(1000)

    @Test("Every order and outcome of the votes decides as the specification says", arguments: 1...5)
    func everyOrder(nodes: Int) {
        var comparison = Comparison()
        for down in (0..<UInt32(1) << UInt32(nodes)).map({ NodeSet(bits: $0) }) {
            var bench = Bench(.usual(nodes: nodes))
            bench.availability = .without(down)
            let sent = bench.start()
            let reference = ReferenceRound(nodes: nodes, down: down)
            if reference.verdict() == .pending {
                let request = NodeRequest.acquire(token: .a, ttl: .seconds(10), fencing: false)
                let up = NodeSet.all(nodes).subtracting(down)
                comparison.expect(sent, [.send(request, to: up, round: bench.round)], after: "start without \(down.text)")
                walk(bench, reference, &comparison)
            } else {
                comparison.expect(sent, [.failed(.unreachable)], after: "start without \(down.text)")
            }
        }
        #expect(comparison.differences.isEmpty)
        for end in ["granted", "unreachable", "contended", "expired"] { #expect(comparison.seen[end, default: 0] > 0, "never saw \(end)") }
        if nodes == 5 { #expect(comparison.steps > 100_000) }
    }

    private func walk(_ bench: Bench, _ reference: ReferenceRound, _ comparison: inout Comparison) {
        timeOut(bench, reference, &comparison)
        cancel(bench, reference, &comparison)
        for node in 0..<reference.nodes where !reference.replies.contains(where: { $0.node == node }) {
            for fate in Fate.plain {
                let after = reference.adding(node, fate)
                let times =
                    fate == .granted(0)
                    ? [.ms(10 * Int64(after.replies.count)), Self.justInTime, Self.validUntil] : [.ms(10 * Int64(after.replies.count))]
                for now in times {
                    var next = bench
                    let effects = next.handle(fate.event(of: node, in: bench.round), at: now)
                    let verdict = after.verdict()
                    check(next, effects, verdict: verdict, after, at: now, &comparison)
                    if verdict == .pending, now < Self.deadline { walk(next, after, &comparison) }
                }
            }
        }
    }

    /// The deadline may come at any point. Waking before it changes nothing.
    private func timeOut(_ bench: Bench, _ reference: ReferenceRound, _ comparison: inout Comparison) {
        var bench = bench
        // A round that a majority has answered ends early (Protocol.md#ties), after half of its time.
        let deadline = reference.isAnsweredByMajority ? .ms(500) : Self.deadline
        comparison.expect(bench.machine.wakeAt == deadline, "wakes at \(bench.machine.wakeAt as Any) after \(reference.replies)")
        let early = bench
        let nothing = bench.wake(at: deadline - Nanoseconds(1))
        comparison.expect(nothing.isEmpty && bench.machine == early.machine, "woken early after \(reference.replies)")
        let effects = bench.wake(at: deadline)
        check(bench, effects, verdict: reference.verdict(overdue: true), reference, at: deadline, &comparison)
    }

    private func cancel(_ bench: Bench, _ reference: ReferenceRound, _ comparison: inout Comparison) {
        var bench = bench
        let effects = bench.handle(.cancelled, at: .ms(500))
        comparison.expect(effects, rollBack(reference) + [.failed(.cancelled)], after: "cancel after \(reference.replies)")
    }

    private func rollBack(_ reference: ReferenceRound) -> [LeaseEffect] {
        reference.mayHold.isEmpty ? [] : [.release(token: .a, to: reference.mayHold, until: .distantFuture)]
    }

    private func check(
        _ bench: Bench, _ effects: [LeaseEffect], verdict: ReferenceRound.Verdict, _ reference: ReferenceRound, at now: Instant,
        _ comparison: inout Comparison
    ) {
        let failure: AcquireFailure
        switch verdict {
        case .pending:
            comparison.expect(effects, [], after: "\(reference.replies) at \(now.text)")
            return
        case .won where now < Self.validUntil:
            comparison.saw("granted")
            comparison.expect(effects, [.granted], after: "\(reference.replies) at \(now.text)")
            comparison.expect(bench.machine.holding?.validUntil == Self.validUntil, "validity after \(reference.replies)")
            return checkGranted(bench, reference, &comparison)
        case .won: failure = .expired
        case .contended: failure = .contended
        case .unreachable: failure = .unreachable
        }
        comparison.saw("\(failure)")
        comparison.expect(effects, rollBack(reference) + [.failed(failure)], after: "\(reference.replies) at \(now.text)")
        comparison.expect(bench.machine.isEnded, "not ended after \(reference.replies)")
        checkFinished(bench, reference, &comparison)
    }

    /// Late votes decide nothing, and a release goes to every node that may store the key.
    private func checkGranted(_ bench: Bench, _ reference: ReferenceRound, _ comparison: inout Comparison) {
        checkFinished(bench, reference, &comparison)
        var bench = bench
        let effects = bench.handle(.releaseRequested, at: Self.justInTime)
        comparison.expect(effects, rollBack(reference), after: "release after \(reference.replies)")
    }

    private func checkFinished(_ bench: Bench, _ reference: ReferenceRound, _ comparison: inout Comparison) {
        var late = bench
        let effects = late.vote(reference.nodes - 1, .granted(), at: Self.justInTime)
        comparison.expect(effects.isEmpty && late.machine.status == bench.machine.status, "a late vote mattered after \(reference.replies)")
    }
}
