import RedlockCore
import TestSupport
import Testing

/// A call with `waitingForNodes` gives up neither before nor long after its time.
@Suite(.takesTurns) struct OutageBudgetTests {
    private static func parameters(queues: Bool = false) -> LeaseParameters {
        var parameters = LeaseParameters.usual(queues: queues)
        parameters.budget = CallBudget(giveUpAt: .ms(100), waitingForNodes: .seconds(8))
        return parameters
    }

    @Test("An attempt that the deadline cuts short is no outage, and does not renew the call's time")
    func cutShort() {
        var bench = Bench(Self.parameters())
        bench.start()
        bench.votes([0, 1], .refused, at: .ms(1))
        #expect(bench.wakeOnTime().requests.count == 1)
        #expect(bench.machine.wakeAt == .ms(100))
        #expect(bench.wakeOnTime().requests == [.probeHolder])
        #expect(bench.machine.outage == nil)
        #expect(bench.votes([0, 1], .found(7), at: .ms(101)) == [.failed(.contended)])
    }

    @Test("A wait that ends in an outage goes on for the outage's limit")
    func waitEndsInOutage() {
        var bench = Bench(Self.parameters())
        bench.start()
        bench.votes([0, 1], .refused, at: .ms(1))
        bench.availability = .nobody
        bench.availability.outageSince = .ms(50)
        var now = Instant.ms(100)
        bench.wake(at: now)
        while let wakeAt = bench.machine.wakeAt {
            now = wakeAt
            bench.wakeOnTime()
        }
        #expect(bench.machine.state == .ended(.notObtained(.unreachable)))
        #expect((.ms(8_049)...Instant.ms(8_050)).contains(now))
    }

    @Test("A refusal that decides a round before a quorum has answered does not end an outage")
    func refusalDuringOutage() {
        var bench = Bench(Self.parameters())
        bench.availability.outageSince = .ms(0)
        bench.start()
        bench.votes([1, 2], .failed, at: .ms(1))
        bench.wakeOnTime()
        bench.vote(0, .refused, at: .ms(3))
        bench.vote(1, .failed, at: .ms(3))
        #expect(bench.machine.outage?.since == .ms(0))
    }

    @Test("A call whose time for the nodes ends just after their return goes on waiting for the holder")
    func nodesReturnAtLimit() {
        var bench = Bench(Self.parameters())
        bench.availability.outageSince = .ms(0)
        bench.start()
        bench.votes([1, 2], .failed, at: .ms(1))
        bench.wakeOnTime()
        bench.vote(0, .refused, at: .ms(3))
        bench.vote(1, .failed, at: .ms(3))
        bench.availability = .everyone
        #expect(bench.wake(at: .ms(8_000)).isEmpty)
        #expect(bench.machine.outage == nil && bench.machine.parameters.waits)
        #expect(bench.wakeOnTime().requests.count == 1)
    }

    @Test("A grant ends the outage, so that the call's next request does not take it over")
    func grantEndsOutage() {
        var bench = Bench(Self.parameters())
        bench.start()
        bench.votes([1, 2], .failed, at: .ms(1))
        bench.wakeOnTime()
        #expect(bench.machine.outage != nil)
        #expect(bench.votes([0, 1], at: .ms(5)) == [.granted])
        #expect(bench.machine.outage == nil)
    }

    @Test("A locally queued call outlasts a reconnection at its deadline")
    func queuedDuringReconnection() {
        var bench = Bench(Self.parameters(queues: true))
        bench.handle(.queuedLocally(seed: 1), at: .ms(0))
        bench.availability = .nobody
        #expect(bench.wake(at: .ms(100)).isEmpty)
        bench.availability = .everyone
        #expect(bench.handle(.promotedToHead(fresh: .a), at: .ms(200)).requests.count == 1)
        #expect(bench.votes([0, 1], at: .ms(201)) == [.granted])
    }
}
