import RedlockCore
import TestSupport
import Testing

/// A call that is in the nodes' queues at its deadline stays there for a moment (Protocol.md#overload).
@Suite(.takesTurns) struct OvertimeTests {
    private static let deadline = Instant.ms(9_000)
    private static let seeds: Range<UInt64> = 1..<101

    /// A lease whose entry, with the token `a`, was answered shortly before its deadline. The attempt timeout is 1 s.
    private func queued(seed: UInt64 = 1, roundTripMs: Int64 = 10, _ change: (inout LeaseParameters) -> Void = { _ in }) -> Bench {
        var parameters = LeaseParameters.usual(ttl: .seconds(30), giveUpAt: Self.deadline, queues: true)
        parameters.reservationTTL = .seconds(2)
        parameters.overtimeLimit = .milliseconds(500)
        change(&parameters)
        var bench = Bench(parameters)
        bench.handle(.queuedLocally(seed: seed), at: .ms(0))
        bench.handle(.promotedToHead(fresh: .a), at: .ms(8_900))
        bench.votes([0, 1, 2], .refused, at: .ms(8_900 + roundTripMs))
        return bench
    }

    /// Wakes a lease that gets no more answers until it ends, and returns when that is.
    private func endInSilence(_ bench: inout Bench) -> Instant {
        var end = Self.deadline
        while let next = bench.machine.wakeAt {
            end = next
            bench.wake(LockToken(high: 1, low: UInt64(next.nanoseconds)), at: next)
        }
        return end
    }

    @Test(arguments: [(1, 64), (50, 500)] as [(Int64, Int64)])
    func `the entry stays untouched for up to 64 round trips, within the call's limit`(roundTripMs: Int64, longestMs: Int64) throws {
        var overtimes: [Int64] = []
        for seed in Self.seeds {
            var bench = queued(seed: seed, roundTripMs: roundTripMs)
            #expect(bench.wake(at: Self.deadline).isEmpty)
            overtimes.append((try #require(bench.machine.wakeAt) - Self.deadline).wholeMilliseconds)
            #expect(bench.wakeOnTime().releases == [.a: nodes(0, 1, 2)])
        }
        overtimes.sort()
        #expect(overtimes[50] < longestMs / 3, "most calls leave soon")
        #expect((longestMs / 2...longestMs).contains(overtimes[99]))
    }

    @Test func `a handover in overtime is claimed`() throws {
        var bench = queued()
        bench.wake(at: Self.deadline)
        let lastMoment = try #require(bench.machine.wakeAt) - Nanoseconds(1)
        bench.handle(.handoverSuspected(token: .a, fresh: .b), at: lastMoment)
        #expect(bench.wake(.c, at: .ms(9_900)).isEmpty)
        #expect(bench.votes([0, 1], at: .ms(9_900)) == [.granted])
    }

    @Test(arguments: [true, false])
    func `after connections break in overtime, the answer depends on whether the nodes return`(nodesReturn: Bool) {
        var bench = queued()
        bench.wake(at: Self.deadline)
        bench.availability = .without(nodes(0, 1, 2))
        bench.handle(.handoverSuspected(token: .a, fresh: .b), at: Self.deadline)
        #expect(!bench.machine.isEnded, "a broken connection is no outage")
        if nodesReturn {
            bench.availability = .everyone
            bench.wake(.c, at: .ms(9_500))
            #expect(bench.votes([0, 1], .refused, at: .ms(9_510)).requests == [.probeHolder])
            #expect(bench.votes([0, 1], .found(7), at: .ms(9_520)).last == .failed(.contended))
        } else {
            bench.availability.outageSince = Self.deadline
            #expect(bench.wake(.c, at: .ms(11_000)).last == .failed(.unreachable))
        }
    }

    @Test func `a cancelled call leaves at once`() {
        var bench = queued()
        bench.wake(at: Self.deadline)
        #expect(bench.handle(.cancelled, at: Self.deadline).releases == [.a: nodes(0, 1, 2)])
        #expect(bench.machine.isEnded)
    }

    @Test func `there is no overtime without a delay, or in an outage`() {
        var near = queued(roundTripMs: 0)
        #expect(near.wake(at: Self.deadline).requests == [.probeHolder])
        var cutOff = queued()
        cutOff.availability.outageSince = .ms(8_950)
        #expect(cutOff.wake(at: Self.deadline).last == .failed(.unreachable))
    }

    @Test(arguments: [false, true])
    func `a call whose claim gets no answer ends within two attempt timeouts`(connectionsBreak: Bool) throws {
        for seed in Self.seeds {
            var bench = queued(seed: seed)
            bench.wake(at: Self.deadline)
            let lastMoment = try #require(bench.machine.wakeAt) - Nanoseconds(1)
            bench.handle(.handoverSuspected(token: .a, fresh: .b), at: lastMoment)
            if connectionsBreak {
                // That prolongs the wait, at whose end the lease claims once more.
                bench.votes([0, 1], .unknown, at: lastMoment)
                bench.wake(.c, at: .ms(9_900))
                bench.votes([0, 1, 2], .refused, at: .ms(9_910))
                bench.handle(.handoverSuspected(token: .c, fresh: LockToken(letter: "D")), at: .ms(9_999))
                #expect(bench.machine.wakeAt == .ms(10_250))
            }
            #expect(endInSilence(&bench) <= Self.deadline + .seconds(2))
        }
    }

    @Test func `a call whose turn has used up twice its limit draws no more`() {
        var bench = queued {
            $0.overtimeLimit = .milliseconds(50)
            $0.budget?.allowOvertime(upTo: .milliseconds(100), at: Self.deadline)
        }
        #expect(bench.machine.overtimeAfterTurn == .milliseconds(100))
        #expect(bench.wake(at: .ms(9_100)).requests == [.probeHolder])
    }

    @Test func `a call with several requests gets overtime only near its deadline, and no more than the limit in all`() {
        var budget = CallBudget(giveUpAt: Self.deadline)
        let deadlines = [5_000, 8_900, 9_100, 9_240].map { (now: Int64) in
            budget.allowOvertime(upTo: .milliseconds(250), at: .ms(now))
            return budget.giveUpAt
        }
        #expect(deadlines == [.ms(9_000), .ms(9_150), .ms(9_250), .ms(9_250)])
    }
}
