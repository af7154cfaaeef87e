import RedlockCore
import TestSupport
import Testing

/// The two limits of a call, and how its requests share them.
@Suite(.takesTurns) struct CallBudgetTests {
    private var budget = CallBudget(giveUpAt: .ms(10_000), waitingForNodes: .seconds(3))

    @Test func `without a limit for outages, they use up the wait`() {
        var budget = CallBudget(giveUpAt: .ms(10_000))
        budget.beginOutage(since: .ms(1_000), allowing: .seconds(60))
        #expect(budget.outage == nil && budget.waiting(at: .ms(4_000)) == .seconds(6))
        budget.endOutage(at: .ms(9_000), leaving: .seconds(60))
        #expect(budget.giveUpAt == .ms(10_000))
        #expect(budget.waiting(at: .ms(11_000)) == .zero)
    }

    @Test mutating func `an outage suspends the wait, and each one gets the whole limit`() {
        budget.beginOutage(since: .ms(4_000))
        budget.beginOutage(since: .ms(5_000))
        #expect(budget.giveUpAt == .ms(7_000) && budget.waiting(at: .ms(6_000)) == .seconds(6))
        budget.endOutage(at: .ms(6_000))
        #expect(budget.giveUpAt == .ms(12_000))
        budget.beginOutage(since: .ms(11_000))
        #expect(budget.giveUpAt == .ms(14_000))
    }

    @Test mutating func `the least times for an outage and after it are kept`() {
        budget.beginOutage(since: .ms(9_900), allowing: .seconds(4))
        #expect(budget.giveUpAt == .ms(13_900))
        budget.endOutage(at: .ms(11_000), leaving: .seconds(1))
        #expect(budget.giveUpAt == .ms(12_000))
    }

    @Test mutating func `only the running limit is postponed, and never brought forward`() {
        budget.giveUp(notBefore: .ms(9_000))
        #expect(budget.giveUpAt == .ms(10_000))
        budget.beginOutage(since: .ms(1_000))
        budget.giveUp(notBefore: .ms(5_000))
        #expect(budget.giveUpAt == .ms(5_000) && budget.waiting(at: .ms(2_000)) == .seconds(9))
    }

    @Test mutating func `an outage that spans two requests counts once`() {
        var first = budget.lend(waiting: .seconds(2), at: .ms(0))
        #expect(first.giveUpAt == .ms(2_000))
        first.beginOutage(since: .ms(1_000))
        budget.takeBack(first)
        var second = budget.lend(waiting: .seconds(2), at: .ms(3_000))
        #expect(second.giveUpAt == .ms(4_000))
        second.endOutage(at: .ms(3_500))
        #expect(second.giveUpAt == .ms(5_500))
        budget.takeBack(second)
        #expect(budget.outage == nil && budget.giveUpAt == .ms(12_500))
    }

    @Test(arguments: [[0, 1, 2], [2, 1, 0], [1, 2, 0]])
    func `an outage that concurrent requests see counts once`(order: [Int]) {
        var budget = budget
        var loans = Array(repeating: budget.lend(waiting: .seconds(1), at: .ms(0)), count: 3)
        for index in loans.indices { loans[index].beginOutage(since: .ms(0)) }
        loans[0].endOutage(at: .ms(1_000))
        loans[1].endOutage(at: .ms(1_100))
        for index in order { budget.takeBack(loans[index]) }
        #expect(budget.outage == nil && budget.giveUpAt == .ms(11_100))
    }

    @Test mutating func `a request that begins after the limit has no deadline in the past`() {
        budget.beginOutage(since: .ms(0))
        #expect(budget.lend(waiting: .seconds(1), at: .ms(5_000)).giveUpAt == .ms(5_000))
    }

    @Test mutating func `a call that stops waiting for nodes keeps its wait for the holder`() {
        budget.beginOutage(since: .ms(0))
        budget.stopWaitingForNodes(at: .ms(1_000))
        budget.beginOutage(since: .ms(2_000))
        #expect(budget.outage == nil && budget.giveUpAt == .ms(11_000))
    }

    @Test func `endless limits do not trap`() {
        var budget = CallBudget(giveUpAt: .distantFuture, waitingForNodes: Nanoseconds(.max))
        budget.beginOutage(since: .ms(1))
        budget.endOutage(at: .ms(2))
        #expect(budget.lend(waiting: budget.waiting(at: .ms(3)), at: .ms(3)).giveUpAt == .distantFuture)
    }

    @Test("An outage that turns out to go on prolongs the wait only by its new part, and keeps its limit")
    func outageGoesOn() {
        var budget = CallBudget(giveUpAt: .ms(4_000), waitingForNodes: .seconds(8))
        budget.beginOutage(since: .ms(0))
        budget.endOutage(at: .ms(3_000))
        budget.beginOutage(since: .ms(0))
        #expect(budget.giveUpAt == .ms(8_000))
        #expect(budget.waiting(at: .ms(3_500)) == .seconds(4))
        var loan = budget.lend(waiting: .seconds(1), at: .ms(3_500))
        loan.endOutage(at: .ms(5_000))
        #expect(loan.giveUpAt == .ms(6_000))
        budget.takeBack(loan)
        #expect(budget.timeInOutages == .seconds(5))
        #expect(budget.giveUpAt == .ms(9_000))
        budget.beginOutage(since: .ms(0))
        budget.endOutage(at: .ms(6_000))
        #expect(budget.timeInOutages == .seconds(6))
    }

    @Test("An outage that is first reported to have ended at its start still counts once")
    func outageEndsInThePast() {
        var budget = CallBudget(giveUpAt: .ms(4_000), waitingForNodes: .seconds(8))
        for end in [3_000, 0, 5_000] as [Int64] {
            budget.beginOutage(since: .ms(0))
            budget.endOutage(at: .ms(end))
        }
        #expect(budget.timeInOutages == .seconds(5))
        #expect(budget.giveUpAt == .ms(9_000))
    }
}
