import RedlockCore
import TestSupport
import Testing

/// Corners of the lease rules that are easy to get wrong.
@Suite(.takesTurns) struct RegressionTests {
    @Test("A wait that nothing shortens ends: with a base of zero, too, attempts stop at the deadline")
    func retryEnds() {
        // A time left of zero is not less than a base of zero, and must still end the attempts.
        var bench = Bench(.usual(giveUpAt: .ms(3000), retry: RetrySchedule(base: .zero, cap: .zero)))
        bench.start()
        var wakes = 0
        while bench.machine.wakeAt != nil, wakes < 1000 {
            bench.wakeOnTime(LockToken(high: 1, low: UInt64(wakes)))
            wakes += 1
        }
        let ended = bench.machine.isEnded
        #expect(ended)
    }

    @Test("Contention is never reported as an outage because the last attempt had no time left")
    func contentionIsNoOutage() {
        // An attempt that giveUpAt cuts short gets no answers, and must not replace the known reason.
        let failures = (0..<100).map(failureWhereAllRefuse)
        let outages = failures.filter { $0 != .failed(.contended) }.count
        #expect(outages == 0)
    }

    /// How a wait of 500 ms ends if every node refuses one millisecond after it was asked, in every attempt.
    private func failureWhereAllRefuse(seed: UInt64) -> LeaseEffect? {
        var bench = Bench(.usual(giveUpAt: .ms(500)))
        var effects = bench.start(seed: seed)
        var asked = Instant.ms(0)
        var tries: UInt64 = 0
        while let wakeAt = bench.machine.wakeAt, tries < 1000 {
            tries += 1
            if case .voting = bench.machine.state, asked + .milliseconds(1) < wakeAt {
                effects = bench.votes([0, 1], .refused, at: asked + .milliseconds(1))
            } else if case .probingHolders = bench.machine.state {
                effects = bench.votes([0, 1], .found(7), at: asked + .milliseconds(2))
            } else {
                effects = bench.wake(LockToken(high: 1, low: tries), at: wakeAt)
                asked = wakeAt
            }
        }
        return effects.last
    }

    @Test("A release is owed until the longest ttl a node may have stored has passed")
    func releaseOutlivesLongExtension() throws {
        var bench = Bench.held()
        bench.handle(.extensionRequested(ttl: .seconds(60)), at: .ms(2000))
        bench.votes([0, 1], at: .ms(2001))
        let effects = bench.handle(.releaseRequested, at: .ms(3000))
        guard case .release(_, _, let until)? = effects.last else { return #expect(Bool(false), "\(effects)") }
        // The deadline follows from the extension's ttl, which is longer than the lease's own.
        #expect(until >= .ms(2001 + 60_000), "a node that cannot be reached until then keeps the key until \(Instant.ms(62_001).text)")
    }

    @Test("A failed request for a long extension does not end the automatic ones")
    func automaticAfterFailedWish() {
        var bench = Bench.held(.usual(auto: AutoExtension()))
        bench.handle(.extensionRequested(ttl: .seconds(3600)), at: .ms(1000))
        bench.votes([0, 1], .failed, at: .ms(1001))
        // The backoff follows from the lease's own ttl, because 3600 s / 64 is after the end of the lease.
        bench.wakeOnTime()
        let extending = bench.machine.isExtending
        #expect(extending)
    }

    @Test("A failed phase 2 is an outage only where silent nodes alone rule a quorum out")
    func raiseReason() {
        var bench = Bench(.usual(fencing: true))
        bench.start()
        bench.vote(0, .granted(fence: 5), at: .ms(1))
        bench.vote(1, .refused, at: .ms(2))
        bench.vote(2, .granted(fence: 7), at: .ms(3))
        let effects = bench.vote(0, .unknown, at: .ms(4))
        // A node that has refused the first round does not count as unreachable in the second.
        #expect(effects.last == .failed(.contended), "one node silent, one refused: \(effects.map(\.text))")
    }

    @Test("Woken late, a machine does not begin an attempt after its wait is over")
    func noAttemptAfterTheWait() {
        var bench = Bench(.usual(giveUpAt: .ms(3000), retry: RetrySchedule(base: .milliseconds(10))))
        bench.start()
        bench.votes([0, 1], .refused, at: .ms(1))
        let effects = bench.wake(at: .ms(3000))
        // The state backingOff checks giveUpAt again when it ends.
        #expect(effects.requests == [.probeHolder], "\(effects.map(\.text))")
    }

    @Test("Woken late, a lease does not extend itself after its maximum hold")
    func noExtensionAfterMaximumHold() throws {
        var bench = Bench.held(.usual(auto: AutoExtension(maximumHold: .seconds(5))))
        let wakeAt = try #require(bench.machine.wakeAt)
        #expect(wakeAt < .ms(5000))
        let effects = bench.wake(at: .ms(5002))
        // maximumHold is checked when an extension begins, and not only when it is planned.
        #expect(effects.isEmpty, "\(effects.map(\.text))")
    }

    @Test("Whoever asks for an extension while one is under way is not told that the lease is not held")
    func secondWish() {
        var bench = Bench.held()
        bench.handle(.extensionRequested(ttl: .seconds(10)), at: .ms(2000))
        let effects = bench.handle(.extensionRequested(ttl: .seconds(10)), at: .ms(2001))
        #expect(effects == [.extensionFailed(.underWay, requested: true)])
        #expect(bench.votes([0, 1], at: .ms(2002)) == [.extended(requested: true)])
    }

    @Test("No division of spans traps")
    func division() async {
        // Int64.min / -1 does not fit into an Int64.
        await #expect(processExitsWith: .success) { _ = Nanoseconds(.min) / -1 }
    }

    @Test("A lease that extends itself does so before its holder is told to stop, however large the margin")
    func automaticBeforeLargeMargin() {
        var bench = Bench.held(.usual(margin: .seconds(7), auto: AutoExtension()))
        // With a safety margin of two thirds of the ttl or more, the usual time of the first extension is after stopAt.
        bench.wakeOnTime()
        #expect(bench.machine.isExtending, "told to stop after \(Instant.ms(2898).text) without having tried to extend")
    }

    @Test("A call that does not wait asks the nodes that were too busy, if one of the others fails")
    func busyNodesAreAsked() {
        var parameters = LeaseParameters.usual(nodes: 5, giveUpAt: .ms(1_000))
        parameters.waits = false
        var bench = Bench(parameters)
        bench.availability.canAttempt = .all(3)
        bench.start()
        bench.vote(0, .failed, at: .ms(1))
        bench.availability = .everyone
        #expect(bench.wakeOnTime().requests.count == 1)
        #expect(bench.votes([1, 2, 3], at: .ms(5)) == [.granted])
    }
}
