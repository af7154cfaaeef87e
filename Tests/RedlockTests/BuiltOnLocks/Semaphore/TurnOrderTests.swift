import RedlockCore
import TestSupport
import Testing

@testable import Redlock

/// The decisions of `TurnOrder`, as a table.
@Suite(.takesTurns) struct TurnOrderTests {
    /// What the client knows when a call begins, and what that call may do.
    struct Row: Sendable {
        var finding = TurnOrder.Finding.othersWait
        var checkedMsAgo: Int64 = 1
        var isHeld = false
        var isEnqueued = false
        /// How long an earlier call of the client has waited for its turn.
        var lastWaitMs: Int64 = 10
        var isCallsTurn = false
        var freePermits = 1
        let standing: TurnOrder.Standing
        let step: TurnOrder.Step
    }

    private static let table = [
        Row(finding: .nobodyWaits, standing: .mayTake, step: .enqueue),
        Row(finding: .nobodyWaits, isHeld: true, standing: .mayTake, step: .look),
        Row(finding: .nobodyWaits, checkedMsAgo: 10, standing: .unchecked, step: .enqueue),
        Row(finding: .nobodyWaits, checkedMsAgo: 10, isHeld: true, standing: .unchecked, step: .check),
        Row(finding: .denied, standing: .mayTake, step: .look),
        Row(standing: .behindOthers, step: .enqueue),
        Row(checkedMsAgo: 200, standing: .unchecked, step: .enqueue),
        Row(checkedMsAgo: 200, isHeld: true, standing: .behindOthers, step: .enqueue),
        Row(finding: .nobodyWaits, isEnqueued: true, standing: .behindOthers, step: .sleep),
        Row(isHeld: true, isCallsTurn: true, standing: .mayTake, step: .look),
        Row(isEnqueued: true, isCallsTurn: true, standing: .mayTake, step: .look),
        Row(freePermits: 3, standing: .behindOthers, step: .enqueue),
        Row(freePermits: 4, standing: .mayTake, step: .enqueue),
        Row(lastWaitMs: 500, freePermits: 1, standing: .behindOthers, step: .enqueue),
        Row(lastWaitMs: 500, freePermits: 2, standing: .mayTake, step: .enqueue),
    ]

    @Test(arguments: table)
    func `a call takes a permit in its turn, if nobody waits, or if it is spare`(row: Row) {
        let now = Instant(nanoseconds: 0) + .seconds(10)
        let call = PermitWaiter(joinedAt: 2, startedAt: now)
        let earlierCall = PermitWaiter(joinedAt: 1, startedAt: now - .milliseconds(row.lastWaitMs))
        let checkedAt = now - .milliseconds(row.checkedMsAgo)
        var order = TurnOrder()
        order.record(row.finding, ofCheckAt: checkedAt, now: checkedAt)
        order.beginTurn(of: row.isCallsTurn ? call : earlierCall, at: now)
        order.isHeld = row.isHeld
        order.isEnqueued = row.isEnqueued
        #expect(order.standing(of: call, freePermits: row.freePermits, at: now) == row.standing)
        #expect(order.step(of: call, isOldest: true, at: now) == row.step)
    }
}
