import RedlockCore
import TestSupport
import Testing

/// Key continuity: what a holder concludes when nodes lose the key of its lease.
@Suite(.takesTurns) struct LostKeysTests {
    /// Held by all nodes that answer `granted`, the first quorum in time.
    private func held(by granting: [Int], of count: Int = 5, auto: Bool = true) -> Bench {
        var bench = Bench(.usual(nodes: count, auto: auto ? AutoExtension() : nil))
        bench.start()
        bench.votes(granting, at: .ms(1))
        return bench
    }

    private func extend(_ bench: inout Bench) { #expect(bench.wakeOnTime().requests.count == 1) }

    @Test("The holder is notified if another client may have held the lock in between")
    func intruder() {
        var bench = held(by: [0, 1, 2])
        extend(&bench)
        // Another client had 2, 3 and 4, and has left.
        #expect(bench.votes([0, 1], at: .ms(4_000)).isEmpty)
        #expect(bench.vote(2, .restored, at: .ms(4_000)).isEmpty)
        #expect(bench.vote(3, .restored, at: .ms(4_000)).isEmpty)
        let effects = bench.vote(4, .restored, at: .ms(4_000))
        #expect(effects == [.extensionFailed(.refused, requested: false), .mustStop])
        #expect(bench.wakeOnTime().contains(.lost), "the nodes keep the keys until the holder must have stopped")
    }

    @Test("The proof comes after the quorum: the holder is told in the next round, which begins at once")
    func lateProof() {
        var bench = held(by: [0, 1, 2])
        extend(&bench)
        bench.votes([0, 1], at: .ms(4_000))
        #expect(bench.vote(3, .restored, at: .ms(4_000)) == [.extended(requested: false)])
        bench.vote(2, .restored, at: .ms(4_001))
        #expect(bench.machine.wakeAt == .ms(4_001))
        extend(&bench)
        #expect(bench.votes([0, 1, 2, 3, 4], at: .ms(4_002)).contains(.mustStop))
    }

    @Test("One node lost its key, and the others are too few for a quorum: nothing happened")
    func harmless() {
        var bench = held(by: [0, 1, 2, 3, 4])
        extend(&bench)
        bench.vote(0, .restored, at: .ms(4_000))
        bench.votes([1, 2], at: .ms(4_000))
        #expect(bench.vote(3, at: .ms(4_000)) == [.extended(requested: false)])
    }

    @Test("A node that restarted gave nobody a vote")
    func restarted() {
        var bench = held(by: [0, 1, 2], of: 3)
        extend(&bench)
        bench.vote(0, .ignored, at: .ms(4_000))
        bench.vote(1, .restored, at: .ms(4_000))
        #expect(bench.vote(2, at: .ms(4_000)) == [.extended(requested: false)])
    }

    @Test("Each node loses its key in turn, and the holder keeps the lock")
    func inTurn() {
        var bench = held(by: [0, 1, 2, 3, 4])
        for round in 0..<20 {
            guard let now = bench.machine.wakeAt else { return #expect(Bool(false), "the lease does not extend itself") }
            extend(&bench)
            // Every fourth round, one node has lost the key.
            bench.vote(round / 4, round % 4 == 0 ? .restored : .granted(), at: now)
            bench.votes([0, 1, 2, 3, 4].filter { $0 != round / 4 }, at: now)
            #expect(bench.machine.holding != nil, "round \(round)")
        }
    }

    @Test("A key that expired on a paused node does not suggest another holder")
    func frozen() {
        var bench = held(by: [0, 1, 2])
        extend(&bench)
        let missed = bench.round
        bench.votes([3, 4], .restored, at: .ms(3_400))
        bench.votes([0, 1], at: .ms(3_400))
        while let next = bench.machine.wakeAt, next < .ms(12_000) {
            extend(&bench)
            bench.votes([0, 1, 3, 4], at: next)
        }
        bench.vote(2, .restored, in: missed, at: .ms(12_000))
        extend(&bench)
        #expect(bench.votes([2, 0, 1], at: .ms(14_000)) == [.extended(requested: false)])
    }

    @Test("An expired key suggests no other holder after a late manual extension either")
    func frozenByHand() {
        var bench = held(by: [0, 1, 2], auto: false)
        bench.handle(.extensionRequested(ttl: .seconds(10)), at: .ms(9_000))
        bench.votes([3, 4], .restored, at: .ms(9_001))
        bench.votes([0, 1], at: .ms(9_001))
        bench.vote(2, .restored, at: .ms(10_100))
        bench.handle(.extensionRequested(ttl: .seconds(10)), at: .ms(12_000))
        #expect(bench.votes([2, 0, 1], at: .ms(12_001)) == [.extended(requested: true)])
    }

    @Test("A node that got the key later has kept it since then, like the others")
    func grantedLater() {
        var bench = held(by: [0, 1, 2])
        extend(&bench)
        bench.votes([3, 4], .restored, at: .ms(3_400))
        bench.vote(2, .unknown, at: .ms(3_400))
        bench.votes([0, 1], at: .ms(3_400))
        extend(&bench)
        bench.votes([0, 2], .restored, at: .ms(7_000))
        #expect(bench.votes([1, 3, 4], at: .ms(7_000)) == [.extended(requested: false)])
    }

    @Test("An extension does not clear a doubt about the time before it")
    func doubtRemains() {
        var bench = held(by: [0, 1, 2])
        extend(&bench)
        bench.votes([2, 3, 4], .restored, at: .ms(3_400))
        bench.vote(0, at: .ms(3_400))
        // Node 1 is silent, so the round fails.
        bench.wakeOnTime()
        extend(&bench)
        #expect(bench.votes([0, 1, 2, 3, 4], at: .ms(5_500)).contains(.mustStop))
    }

    @Test("The only node lost the key")
    func single() {
        var bench = held(by: [0], of: 1)
        extend(&bench)
        #expect(bench.vote(0, .restored, at: .ms(4_000)).contains(.mustStop))
    }

    @Test("A node that is back gets the key at once, also of a lease that does not extend itself, which becomes no longer by that")
    func back() {
        var bench = held(by: [0, 1, 2], auto: false)
        let end = bench.machine.holding?.validUntil
        bench.handle(.nodeReturned(restoreAt: .ms(500)), at: .ms(400))
        #expect(bench.machine.wakeAt == .ms(500))
        guard case .extend(_, let ttl)? = bench.wakeOnTime().requests.first else { return #expect(Bool(false)) }
        bench.votes([0, 1, 2], at: .ms(501))
        #expect(ttl < .seconds(10))
        #expect(bench.machine.holding.map { $0.validUntil - (end ?? .ms(0)) < .milliseconds(2) } == true)
    }

    @Test("A node whose votes did not count yet gets the key soon, before somebody who waits can have it there")
    func quarantinedAtGrant() {
        var bench = Bench(.usual(auto: AutoExtension()))
        bench.availability.votingNodes = nodes(1, 2)
        bench.start()
        bench.votes([1, 2], at: .ms(1))
        #expect(bench.machine.wakeAt == .ms(501))
        #expect(bench.wakeOnTime().contains { if case .send(.extend, nodes(0, 1, 2), _) = $0 { true } else { false } })
    }

    @Test("A node that gave the lock while its fencing token was agreed on has the key like the others")
    func lateGrant() {
        var bench = Bench(.usual(auto: AutoExtension(), fencing: true))
        bench.start()
        let first = bench.round
        bench.vote(0, .granted(fence: 5), at: .ms(1))
        bench.vote(1, .granted(fence: 7), at: .ms(1))
        bench.vote(2, .granted(fence: 9), in: first, at: .ms(2))
        bench.votes([0, 1], at: .ms(3))
        #expect(bench.machine.holding?.fence == 7)
        // Node 0 fails for a while, and has let the key expire when it is back.
        extend(&bench)
        bench.vote(0, .failed, at: .ms(4_000))
        bench.votes([1, 2], at: .ms(4_000))
        extend(&bench)
        bench.vote(0, .restored, at: .ms(8_000))
        #expect(bench.votes([1, 2], at: .ms(8_000)) == [.extended(requested: false)])
    }

    @Test("A release also goes to nodes that refused an extension, because the holder heads their wait queues")
    func releasedWhereRefused() {
        var bench = Bench(.usual(auto: AutoExtension()))
        bench.start()
        bench.vote(0, .refused, at: .ms(1))
        bench.votes([1, 2], at: .ms(1))
        extend(&bench)
        bench.vote(0, .refused, at: .ms(4_000))
        bench.votes([1, 2], at: .ms(4_000))
        #expect(bench.handle(.releaseRequested, at: .ms(4_001)).releases.values.contains(nodes(0, 1, 2)))
    }
}
