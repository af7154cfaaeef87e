import RedlockCore
import TestSupport
import Testing

/// A node that lacks a lease's key is no sign of another client.
@Suite(.takesTurns) struct MissingKeyTests {
    @Test func `a holder's refused raise is not contended`() {
        var bench = Bench.held(.usual(fencing: true), fence: 5)
        bench.handle(.raiseRequested(fence: 9), at: .ms(2))
        #expect(bench.votes([0, 1], .refused, at: .ms(3)) == [.extensionFailed(.unreachable, requested: true)])
    }

    @Test func `a call whose keys expire before its fencing round takes the lock again`() {
        var parameters = LeaseParameters.usual(giveUpAt: .ms(1_000), fencing: true)
        parameters.waits = false
        var bench = Bench(parameters)
        bench.start()
        bench.vote(0, .granted(fence: 5), at: .ms(1))
        bench.vote(1, .granted(fence: 9), at: .ms(1))
        #expect(bench.votes([0, 2], .refused, at: .ms(2)).requests == [.probeHolder])
        bench.votes([0, 1], .found(0), at: .ms(3))
        var late = bench
        #expect(late.wake(at: .ms(5_000)) == [.failed(.tied)])
        bench.wakeOnTime()
        #expect(bench.votes([0, 1], .granted(fence: 10), at: .ms(5)) == [.granted])
    }

    @Test func `an extension that stays in doubt because of a silent node is not contended`() {
        var bench = Bench.held()
        bench.handle(.extensionRequested(ttl: .seconds(10)), at: .ms(2))
        bench.vote(0, .restored, at: .ms(3))
        bench.vote(1, at: .ms(3))
        #expect(bench.wakeOnTime() == [.extensionFailed(.unreachable, requested: true)])
    }

    @Test(arguments: [true, false])
    func `only a client that restores keys takes a refused extension for a rival`(restores: Bool) {
        var parameters = LeaseParameters.usual()
        parameters.restores = restores
        var bench = Bench.held(parameters)
        bench.handle(.extensionRequested(ttl: .seconds(10)), at: .ms(2))
        bench.vote(0, at: .ms(3))
        bench.vote(1, .unknown, at: .ms(3))
        #expect(bench.vote(2, .refused, at: .ms(3)) == [.extensionFailed(restores ? .contended : .unreachable, requested: true)])
    }
}
