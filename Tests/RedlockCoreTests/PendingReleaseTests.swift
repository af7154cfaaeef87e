import RedlockCore
import TestSupport
import Testing

@Suite(.takesTurns) struct PendingReleaseTests {
    private func pending(_ to: NodeSet, of count: Int = 5) -> PendingRelease {
        PendingRelease(
            token: .a, number: RoundID(7), to: to, confirmedBy: .ms(500), until: .ms(10_000), quorum: Quorum(nodes: count))
    }

    @Test("A release is pending on each node until that node answers")
    func owed() {
        var release = pending(nodes(0, 2, 4))
        #expect(release.owed == nodes(0, 2, 4))
        #expect(!release.isSettled)
        for node in [0, 2] { release.answer(from: NodeID(node)) }
        #expect(release.owed == nodes(4))
        release.answer(from: NodeID(4))
        #expect(release.isSettled)
        #expect(release.answered == nodes(0, 2, 4))
    }

    @Test("An answer counts once, and only from a node that owes one")
    func strayAnswers() {
        var release = pending(nodes(0, 2, 4))
        for node in [1, 3, 0, 0, 0] { release.answer(from: NodeID(node)) }
        #expect(release.answered == nodes(0))
        #expect(release.owed == nodes(2, 4))
    }

    @Test("A node that is given up owes nothing more, and is not taken for free of it")
    func giveUp() {
        var release = pending(.all(5))
        for node in 0..<3 { release.giveUp(on: NodeID(node)) }
        for node in 0..<5 { release.answer(from: NodeID(node)) }
        #expect(release.answered == nodes(3, 4))
        #expect(release.isSettled)
        #expect(!release.isConfirmed)
    }

    @Test func `a rejected release is due again after delays that grow by a quarter, until the node confirms it`() {
        var release = pending(nodes(0, 2, 4))
        #expect(release.resendAt == .distantFuture)
        for node in [0, 1, 2] { release.recordRejection(by: NodeID(node), at: .ms(10 + Int64(node))) }
        #expect(release.resendAt == .ms(110))
        #expect(release.takeDueResends(at: .ms(109)) == .empty)
        #expect(release.takeDueResends(at: .ms(110)) == nodes(0, 2))
        #expect(release.resendAt == .distantFuture)

        for node in [2, 4] { release.recordRejection(by: NodeID(node), at: .ms(120)) }
        release.answer(from: NodeID(4))
        #expect(release.resendAt == .ms(245))
        #expect(release.takeDueResends(at: .ms(245)) == nodes(0, 2))
        #expect(release.owed == nodes(0, 2))
    }

    @Test func `a rejected release is due again within a second, however long the node rejects it`() {
        var release = pending(nodes(0))
        var now = Instant.ms(0)
        for _ in 0..<30 {
            release.recordRejection(by: NodeID(0), at: now)
            now = now + .seconds(1)
            #expect(release.takeDueResends(at: now) == nodes(0))
        }
    }

    @Test func `a rejected release is given up only where the token was requested and never stored`() {
        var release = pending(nodes(0, 1, 2, 3))
        release.footprint = TokenFootprint(requestedIn: RoundID(5), from: nodes(0, 1, 2))
        release.footprint.insert(NodeID(0), answering: RoundID(4))
        release.footprint.insert(NodeID(1), answering: RoundID(5))
        for node in 0..<4 { release.recordRejection(by: NodeID(node), at: .ms(0)) }
        #expect(release.owed == nodes(1, 3))
    }

    @Test("Confirmed once a quorum of nodes is known to be free of the key")
    func confirmed() {
        var everywhere = pending(.all(5))
        for node in 0..<2 { everywhere.answer(from: NodeID(node)) }
        #expect(!everywhere.isConfirmed)
        everywhere.answer(from: NodeID(2))
        #expect(everywhere.isConfirmed)
        #expect(!everywhere.isSettled)
    }

    @Test("Nodes the key never reached are free from the start")
    func confirmedAtOnce() {
        #expect(pending(nodes(0, 1)).isConfirmed)
        #expect(!pending(nodes(0, 1, 2)).isConfirmed)
    }

    @Test("Half of an even number of nodes free is not enough")
    func evenNumber() {
        var release = pending(.all(4), of: 4)
        for node in 0..<2 { release.answer(from: NodeID(node)) }
        #expect(!release.isConfirmed)
        release.answer(from: NodeID(2))
        #expect(release.isConfirmed)
    }
}
