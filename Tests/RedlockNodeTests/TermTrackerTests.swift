import RedlockCore
import TestSupport
import Testing

@testable import RedlockNode

/// The windows that lookups and readings of the term marker give. Q is 60 s, W is 5 s, D is 19 s, and clocks only slew.
@Suite(.takesTurns) struct TermTrackerTests {
    private static let noDrift = DriftBound(partsPerMillion: 0, constant: .zero)
    private let timing = FailoverTiming(delay: .seconds(19), longestLock: .seconds(60), drift: noDrift)
    private let term = Term(runID: "a", replicationID: "x", epoch: 1)

    private func at(_ seconds: Int64) -> Instant { Instant(nanoseconds: 0) + .seconds(seconds) }

    /// A reading at client time `now`, when the server's clock is 1,000 s ahead.
    private func reading(_ term: Term? = nil, since: Int64 = 1_000, lookedUp: Int64 = 0, now: Int64) -> TermReading {
        let marker = TermMarker(term: term ?? self.term, since: .seconds(since), lookedUp: .seconds(lookedUp), origin: .reset)
        return TermReading(marker: marker, serverTime: .seconds(1_000 + now), askedAt: at(now), answeredAt: at(now))
    }

    private func tracker() -> TermTracker { TermTracker(timing, reading: reading(now: 0), lookupStartedAt: at(-1)) }

    @Test func `a new term pauses for the overlap and the longest lock, allowing for slewed clocks`() {
        #expect(timing.overlap == .seconds(26) && timing.pause == .seconds(86))
        let window = tracker().window
        #expect(window.votesFrom == at(86) + (.seconds(86) + Nanoseconds(10)) / 11)
        #expect(window.extensionsFrom == at(26) + (.seconds(26) + Nanoseconds(10)) / 11)
        #expect(window.countsUntil == at(4))
    }

    @Test func `later readings bring the end of the pause closer to the true one`() {
        var tracker = tracker()
        #expect(tracker.record(reading(now: 75)) == false)
        #expect(tracker.window.votesFrom == at(87))
        #expect(tracker.window.extensionsFrom < at(29))
    }

    @Test func `extensions wait for a lookup that has begun after the overlap`() {
        var tracker = tracker()
        _ = tracker.record(reading(now: 26))
        tracker.recordLookup(of: term, startedAt: at(25))
        // A reading after the overlap does not make the earlier lookup a later one.
        _ = tracker.record(reading(now: 28))
        #expect(tracker.confirmedWindow.extensionsFrom == .distantFuture)
        tracker.recordLookup(of: term, startedAt: at(26))
        #expect(tracker.confirmedWindow.extensionsFrom == at(26))
    }

    @Test func `a connection long after the overlap needs no second lookup`() {
        let tracker = TermTracker(timing, reading: reading(now: 39), lookupStartedAt: at(38))
        #expect(tracker.confirmedWindow.extensionsFrom == at(27))
    }

    @Test func `the lookup of another client counts from its start, on a slow clock`() {
        var tracker = tracker()
        _ = tracker.record(reading(lookedUp: 1_009, now: 20))
        #expect(tracker.window.countsUntil == at(13))
        #expect(tracker.needsLookup(at: at(20)))
        _ = tracker.record(reading(lookedUp: 1_020, now: 20))
        #expect(tracker.window.countsUntil == at(25))
        #expect(!tracker.needsLookup(at: at(21)))
    }

    @Test func `a lookup time in the server's future counts for nothing`() {
        var tracker = tracker()
        _ = tracker.record(reading(lookedUp: 1_030, now: 20))
        #expect(tracker.window.countsUntil == at(4))
    }

    @Test func `a new epoch of the same server is a new term`() {
        var tracker = tracker()
        _ = tracker.record(reading(lookedUp: 1_100, now: 100))
        let next = Term(runID: "a", replicationID: "x", epoch: 3)
        tracker.recordLookup(of: next, startedAt: at(101))
        #expect(tracker.window.countsUntil == at(105))
        #expect(tracker.record(reading(next, since: 1_101, now: 101)) == true)
        #expect(tracker.window.votesFrom > at(187) && tracker.window.countsUntil < at(0))
    }

    @Test func `a new replication id that keeps the start of the term needs no pause`() {
        var tracker = tracker()
        _ = tracker.record(reading(now: 100))
        let renamed = Term(runID: "a", replicationID: "y", epoch: 1)
        #expect(!tracker.describesServer(reading(renamed, now: 101).marker))
        #expect(tracker.record(reading(renamed, now: 101)) == false)
        #expect(tracker.window.votesFrom == .distantPast)
    }

    @Test func `after a clock step, readings shorten no pause and prolong no lookup`() {
        var tracker = tracker()
        let before = tracker.window
        tracker.recordClockStep(at: at(1))
        var stepped = reading(lookedUp: 2_000, now: 1)
        stepped.serverTime = .seconds(2_000)
        _ = tracker.record(stepped)
        #expect(tracker.window == before)
    }

    @Test func `after a clock step, a voter's new epoch does not end the pause`() {
        var tracker = tracker()
        let before = tracker.window
        tracker.recordClockStep(at: at(1))
        var stepped = reading(Term(runID: "a", replicationID: "x", epoch: 2), lookedUp: 2_000, now: 5)
        stepped.serverTime = .seconds(2_000)
        #expect(tracker.record(stepped) == true)
        #expect(tracker.window.votesFrom == before.votesFrom && tracker.window.extensionsFrom == before.extensionsFrom)
    }

    @Test func `a pause that the client first reads after a clock step counts from that reading`() {
        var stepped = reading(Term(runID: "a", replicationID: "x", epoch: 2), since: 1_010, now: 11)
        stepped.serverTime = .seconds(2_000)
        var tracker = tracker()
        let whole = tracker.window
        tracker.recordClockStep(at: at(11))
        let reconnected = TermTracker(timing, reading: stepped, lookupStartedAt: at(11), after: tracker)
        _ = tracker.record(stepped)
        for window in [tracker.window, reconnected.window] {
            #expect(window.votesFrom == whole.votesFrom + .seconds(11))
            #expect(window.extensionsFrom == whole.extensionsFrom + .seconds(11))
        }
    }

    @Test func `after a clock step, only a lookup after the pause that the client knows outlasts it`() {
        var tracker = tracker()
        tracker.recordClockStep(at: at(1))
        var stepped = reading(lookedUp: 2_000, now: 5)
        stepped.serverTime = .seconds(2_000)
        _ = tracker.record(stepped)
        tracker.recordLookup(of: term, startedAt: at(5))
        #expect(!tracker.hasOutlastedPause)
        tracker.recordLookup(of: term, startedAt: tracker.window.votesFrom)
        #expect(tracker.hasOutlastedPause)
    }

    @Test func `a new connection to the same server keeps the pause, and the distrust of a stepped clock`() {
        var previous = tracker()
        previous.recordClockStep(at: at(1))
        var stepped = reading(now: 5)
        stepped.serverTime = .seconds(2_000)
        var tracker = TermTracker(timing, reading: stepped, lookupStartedAt: at(-1), after: previous)
        #expect(tracker.window == previous.window)
        _ = tracker.record(stepped)
        #expect(tracker.window == previous.window)
    }

    @Test func `a new connection shortens the pause if the clock is trusted, or if the node was admitted`() {
        var previous = tracker()
        let trusting = TermTracker(timing, reading: reading(now: 75), lookupStartedAt: at(75), after: previous)
        #expect(trusting.window.votesFrom == at(87))
        previous.recordClockStep(at: at(1))
        let admitted = TermTracker(timing, reading: reading(since: 0, now: 5), lookupStartedAt: at(5), after: previous)
        #expect(admitted.window.votesFrom == .distantPast)
    }

    @Test func `a clock step makes the pause doubtful for as long as it can last`() {
        var tracker = tracker()
        #expect(!tracker.isPauseDoubtful(at: at(1)))
        tracker.recordClockStep(at: at(1))
        #expect(tracker.isPauseDoubtful(at: tracker.window.votesFrom))
        _ = tracker.record(reading(Term(runID: "a", replicationID: "x", epoch: 2), since: 1_010, now: 90))
        #expect(tracker.window.votesFrom > at(180) && tracker.isPauseDoubtful(at: tracker.window.votesFrom))
        #expect(!tracker.isPauseDoubtful(at: at(189)))
    }

    @Test func `a second pause in one term is noticed, also over a new connection, until the term ends`() {
        var tracker = tracker()
        let repeated = reading(since: 1_200, now: 200)
        #expect(TermTracker(timing, reading: repeated, lookupStartedAt: at(200), after: tracker).isPauseRepeated)
        #expect(!TermTracker(timing, reading: reading(now: 200), lookupStartedAt: at(200), after: tracker).isPauseRepeated)
        _ = tracker.record(repeated)
        _ = tracker.record(reading(since: 1_200, now: 201))
        #expect(tracker.isPauseRepeated)
        let successor = reading(Term(runID: "b", replicationID: "y", epoch: 2), since: 1_210, now: 210)
        #expect(!TermTracker(timing, reading: successor, lookupStartedAt: at(210), after: tracker).isPauseRepeated)
    }

    @Test(arguments: [(0, true), (900, true), (1_070, true), (1_081, false), (1_101, false)] as [(Int64, Bool)])
    func `another term's marker is outdated if this term was confirmed more than D after it`(since: Int64, isOutdated: Bool) {
        var tracker = tracker()
        tracker.recordLookup(of: term, startedAt: at(100))
        #expect(tracker.outdates(reading(Term(runID: "b", replicationID: "y", epoch: 1), since: since, now: 101)) == isOutdated)
    }

    @Test func `a term's own marker is never outdated, even with a new replication id`() {
        var tracker = tracker()
        tracker.recordLookup(of: term, startedAt: at(100))
        #expect(!tracker.outdates(reading(now: 101)))
        #expect(!tracker.outdates(reading(Term(runID: "a", replicationID: "y", epoch: 1), now: 101)))
    }

    @Test func `an admitted term has no pause, and still needs lookups`() {
        var tracker = tracker()
        _ = tracker.record(reading(since: 0, now: 1))
        #expect(tracker.window == VotingWindow(votesFrom: .distantPast, extensionsFrom: .distantPast, countsUntil: at(4)))
    }
}
