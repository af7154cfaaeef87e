import RedlockCore
import TestSupport
import Testing

/// Several clients that ask at the same moment, and do not wait, or not for long.
@Suite(.takesTurns) struct TieTests {
    private static let parameters: LeaseParameters = {
        var parameters = LeaseParameters.usual(nodes: 5, giveUpAt: .ms(1_000))
        parameters.waits = false
        return parameters
    }()

    /// Nodes 0 and 1 granted the lock, and the others have keys of somebody else.
    private func refused() -> Bench {
        var bench = Bench(Self.parameters)
        bench.start()
        bench.votes([0, 1], at: .ms(1))
        bench.votes([2, 3], .refused, at: .ms(1))
        bench.availability = .without(nodes(4))
        let effects = bench.vote(4, .refused, at: .ms(2))
        #expect(effects.releases == [.a: nodes(0, 1)])
        #expect(effects.requests == [.probeHolder])
        return bench
    }

    @Test("Another client has a quorum of nodes: the lock is taken")
    func taken() {
        var bench = refused()
        #expect(bench.votes([0, 1], .found(7), at: .ms(3)).isEmpty)
        #expect(bench.vote(2, .found(7), at: .ms(3)) == [.failed(.contended)])
    }

    @Test("Three clients have some nodes each: nobody has the lock, and this one tries again")
    func tie() {
        var bench = refused()
        bench.vote(0, .found(7), at: .ms(3))
        bench.vote(1, .found(8), at: .ms(3))
        bench.vote(2, .found(0), at: .ms(3))
        #expect(bench.vote(3, .found(9), at: .ms(3)).isEmpty)
        #expect(bench.machine.status.isBackingOff)
        bench.availability = .everyone
        #expect(bench.wakeOnTime().requests == [.acquire(token: .b, ttl: .seconds(10), fencing: false)])
        #expect(bench.votes([0, 1, 2], at: .ms(5)) == [.granted])
    }

    @Test("A wait that ends in the middle of a tie goes on until somebody has the lock", arguments: [.ms(2), .ms(5)] as [Instant])
    func shortWait(refusedAt: Instant) {
        var bench = Bench(.usual(nodes: 5, giveUpAt: .ms(5), queues: true))
        bench.start()
        bench.votes([0, 1], at: .ms(1))
        bench.votes([2, 3, 4], .refused, at: refusedAt)
        if bench.machine.status.isQueuedLocally {
            bench.handle(.promotedToHead(fresh: .b), at: .ms(3))
            bench.votes([0, 1, 2, 3, 4], .refused, at: .ms(4))
            #expect(bench.wakeOnTime().requests == [.probeHolder])
        }
        var taken = bench
        #expect(taken.votes([0, 1, 2], .found(7), at: .ms(6)) == [.failed(.contended)])
        bench.votes([0, 1, 2, 3, 4], .found(0), at: .ms(6))
        #expect(bench.machine.status.isBackingOff)
        #expect(bench.wakeOnTime().requests.count == 1)
        #expect(bench.votes([0, 1, 2], at: .ms(7)) == [.granted])
    }

    @Test("However long the wait was, it ends only after a probe for the lock's holder")
    func longWait() {
        var bench = Bench(.usual(nodes: 5, giveUpAt: .ms(5_000), queues: true))
        bench.handle(.queuedLocally(seed: 1), at: .ms(0))
        bench.handle(.promotedToHead(fresh: .a), at: .ms(0))
        while bench.machine.wakeAt.map({ $0 < .ms(5_000) }) ?? false {
            bench.votes([0, 1, 2, 3, 4], .refused, at: bench.machine.wakeAt!)
            bench.wakeOnTime()
        }
        // Nodes may hand the lock over now, and then others are told so.
        #expect(bench.wakeOnTime().requests == [.probeHolder])
        var taken = bench
        #expect(taken.votes([0, 1, 2], .found(7), at: .ms(5_001)) == [.failed(.contended)])
        bench.votes([0, 1, 2], .found(0), at: .ms(5_001))
        #expect(bench.wakeOnTime(.c).requests == [.acquire(token: .c, ttl: .seconds(10), fencing: false)])
        #expect(bench.votes([0, 1, 2], at: .ms(5_003)) == [.granted])
    }

    @Test("A tie-break gets extra time for its fencing round only if it is still open after the call's deadline")
    func lateFencingRound() {
        var parameters = Self.parameters
        parameters.fencing = true
        var bench = Bench(parameters)
        bench.start()
        bench.votes([0, 1, 2], .refused, at: .ms(1))
        bench.votes([0, 1, 2], .found(0), at: .ms(2))
        #expect(bench.wakeOnTime().requests == [.acquire(token: .b, ttl: .seconds(10), fencing: true)])
        bench.votes([0, 1], .granted(fence: 5), at: .ms(999))
        var prompt = bench
        #expect(prompt.vote(2, .granted(fence: 9), at: .ms(999)).requests == [.raise(token: .b, fence: 9)])
        #expect(prompt.machine.wakeAt == .ms(1_000))
        #expect(bench.vote(2, .granted(fence: 9), at: .ms(1_400)).requests == [.raise(token: .b, fence: 9)])
        #expect(bench.machine.wakeAt == .ms(1_400 + 125))
        #expect(bench.votes([0, 1], at: .ms(1_401)) == [.granted])
    }

    @Test("A tie that follows a fencing round that timed out ends within two and a quarter attempt timeouts")
    func tieAfterFencingRound() {
        var parameters = LeaseParameters.usual(giveUpAt: .ms(1_000), fencing: true)
        parameters.waits = false
        var bench = Bench(parameters)
        bench.start()
        bench.vote(0, .granted(fence: 9), at: .ms(999))
        bench.vote(2, .refused, at: .ms(999))
        #expect(bench.vote(1, .granted(fence: 5), at: .ms(999)).requests == [.raise(token: .a, fence: 9)])
        #expect(bench.machine.wakeAt == .ms(1_499))
        #expect(bench.wakeOnTime().requests == [.probeHolder])
        bench.votes([0, 2], .found(0), at: .ms(1_900))
        // The timer of the backoff fires in the last millisecond in which an attempt may begin.
        #expect(bench.wake(.c, at: .ms(1_998)).requests == [.acquire(token: .c, ttl: .seconds(10), fencing: true)])
        bench.vote(0, .granted(fence: 10), at: .ms(2_100))
        bench.vote(2, .refused, at: .ms(2_100))
        #expect(bench.machine.wakeAt == .ms(2_123))
        // The deciding grant overtakes the timer.
        #expect(bench.vote(1, .granted(fence: 6), at: .ms(2_123)).requests == [.raise(token: .c, fence: 10)])
        let end = Instant.ms(2_248)
        #expect(bench.machine.wakeAt == end)
        #expect(bench.wake(at: end).requests == [.probeHolder])
        // No time is left for that probe.
        bench.wake(at: end)
        #expect(bench.machine.isEnded)
    }

    @Test("A short wait that was prolonged to replace broken connections gets only the least time to break a tie")
    func prolongedWait() {
        var bench = Bench(.usual(giveUpAt: .ms(50)))
        bench.start()
        bench.votes([0, 1], .unknown, at: .ms(1))
        #expect(bench.machine.parameters.giveUpAt == .ms(1_000))
        var now = Instant.ms(1)
        while !bench.machine.isEnded, now < .ms(3_000) {
            now = now + .milliseconds(1)
            if bench.wake(at: now).requests != [.probeHolder] { bench.votes([0, 1], .refused, at: now) }
            bench.votes([0, 1, 2], .found(0), at: now)
        }
        #expect((Instant.ms(1_490)...Instant.ms(1_501)).contains(now))
        #expect(bench.machine.state == .ended(.notObtained(.tied)))
    }

    @Test("A call that does not wait has its time to break a tie even if it has first lost answers, and has that time only once")
    func tieAfterLostAnswers() {
        var bench = Bench(Self.parameters)
        bench.start()
        bench.votes([0, 1, 2], .unknown, at: .ms(900))
        #expect(bench.wake(at: .ms(950)).requests == [.acquire(token: .b, ttl: .seconds(10), fencing: false)])
        #expect(bench.votes([0, 1, 2], .refused, at: .ms(950)).requests == [.probeHolder])
        #expect(bench.machine.parameters.giveUpAt == .ms(1_450))
        bench.votes([0, 1, 2], .found(0), at: .ms(951))
        bench.wake(.c, at: .ms(1_400))
        #expect(bench.votes([0, 1, 2], .refused, at: .ms(1_400)).requests == [.probeHolder])
        #expect(bench.machine.parameters.giveUpAt == .ms(1_450))
    }

    @Test("If the probe at the end of a wait reaches no node, even the longest backoff leaves time to find the holder")
    func unansweredProbe() throws {
        let roundTrip = Nanoseconds.milliseconds(100)
        let retry = RetrySchedule(base: .milliseconds(500), cap: .seconds(10))
        for seed: UInt64 in 1...50 {
            var bench = Bench(.usual(giveUpAt: .ms(1_000), retry: retry))
            bench.start(seed: seed)
            bench.votes([0, 1], .refused, at: .ms(1))
            bench.wakeOnTime()
            // This is what the coordinator passes while the nodes are overloaded.
            bench.availability = .nobody
            #expect(bench.votes([0, 1], .refused, at: .ms(1_000)).requests.isEmpty)
            bench.availability = .everyone
            let retryAt = try #require(bench.machine.wakeAt)
            bench.wakeOnTime(.c)
            #expect(bench.votes([0, 1], .refused, at: retryAt + roundTrip).requests == [.probeHolder])
            let answeredAt = retryAt + roundTrip * 2
            bench.wake(at: answeredAt)
            bench.votes([0, 1], .found(7), at: answeredAt)
            #expect(bench.machine.state == .ended(.notObtained(.contended)), "seed \(seed)")
        }
    }

    @Test("A tie that lasts for the time of an attempt ends the call")
    func endless() {
        var bench = Bench(Self.parameters)
        bench.start()
        var now = Instant.ms(0)
        while !bench.machine.isEnded, now < .ms(2_000) {
            now = now + .milliseconds(1)
            bench.wake(at: now)
            bench.votes([0, 1, 2], .refused, at: now)
            bench.votes([0, 1, 2, 3, 4], .found(0), at: now)
        }
        #expect(now <= .ms(1_001))
        #expect(bench.machine.state == .ended(.notObtained(.tied)))
    }

    @Test("A split attempt waits for a silent node for half of its time, and is then rolled back")
    func splitAttempt() {
        var bench = Bench(.usual(giveUpAt: .ms(9_000)))
        bench.start()
        bench.vote(0, at: .ms(1))
        #expect(bench.machine.wakeAt == .ms(1_000))
        bench.vote(1, .refused, at: .ms(1))
        #expect(bench.machine.wakeAt == .ms(500))
        #expect(bench.wakeOnTime().releases == [.a: nodes(0, 2)])
        #expect(bench.machine.lastFailure == .contended)
    }

    @Test("A split extension leaves time for another round before the holder must stop")
    func splitExtension() throws {
        var bench = Bench(.usual(ttl: .seconds(2), margin: .milliseconds(478), auto: AutoExtension()))
        bench.start()
        bench.vote(2, .refused, at: .ms(1))
        bench.votes([0, 1], at: .ms(1))
        #expect(bench.machine.holding?.stopAt == .ms(1_500))
        #expect(bench.wake(at: .ms(700)).requests == [.extend(token: .a, ttl: .seconds(2))])
        bench.vote(1, at: .ms(700))
        bench.vote(2, .refused, at: .ms(700))
        #expect(bench.machine.wakeAt == .ms(1_100))
        #expect(bench.wakeOnTime() == [.extensionFailed(.contended, requested: false)])
        let retryAt = try #require(bench.machine.wakeAt)
        #expect(bench.wakeOnTime().requests == [.extend(token: .a, ttl: .seconds(2))])
        bench.vote(1, at: retryAt)
        #expect(bench.vote(2, .restored, at: retryAt) == [.extended(requested: false)])
    }

    @Test("An announced handover is no vote, and makes the lease ask again at once")
    func announcedHandover() {
        var bench = Bench(.usual(nodes: 1, giveUpAt: .ms(9_000), queues: true))
        bench.handle(.queuedLocally(seed: 1), at: .ms(0))
        bench.handle(.promotedToHead(fresh: .a), at: .ms(0))
        bench.vote(0, .refused, at: .ms(1))
        let effects = bench.handle(.handoverSuspected(token: .a, fresh: .b), at: .ms(2))
        #expect(effects.requests == [.enqueue(token: .b, ttl: .seconds(10), insteadOf: .a, fencing: false)])
        #expect(bench.handle(.handoverSuspected(token: .a, fresh: .c), at: .ms(2)).isEmpty)
        #expect(bench.vote(0, at: .ms(3)) == [.granted])
    }

    @Test("A node whose votes do not count is not asked for a lock")
    func votingNodes() {
        var bench = Bench(Self.parameters)
        bench.availability.votingNodes = nodes(0, 1, 2)
        let effects = bench.start()
        #expect(effects == [.send(.acquire(token: .a, ttl: .seconds(10), fencing: false), to: nodes(0, 1, 2), round: bench.round)])
        var line = Bench(.usual(nodes: 5, giveUpAt: .ms(9_000), queues: true))
        line.availability.votingNodes = nodes(0, 1, 2, 3)
        line.handle(.queuedLocally(seed: 1), at: .ms(0))
        guard case .send(_, let asked, _)? = line.handle(.promotedToHead(fresh: .a), at: .ms(0)).first else { return #expect(Bool(false)) }
        #expect(asked == nodes(0, 1, 2, 3))
    }

    @Test("Too few votes are an outage, and not another client's lock")
    func quarantined() {
        var bench = Bench(Self.parameters)
        bench.availability.votingNodes = nodes(0, 1)
        #expect(bench.start() == [.failed(.unreachable)])
    }
}
