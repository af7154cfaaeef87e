import RedlockCore
import TestSupport
import Testing

@testable import RedlockNode

/// The age of a lookup, and what several lookups reveal about a set-up.
@Suite(.takesTurns) struct LookupTests {
    private func at(_ seconds: Int64) -> Instant { Instant(nanoseconds: 0) + .seconds(seconds) }

    @Test func `a connection that joins a DNS query learns when that began, even if all earlier ones have left`() {
        var queries = SharedQueries<Int>()
        let first = queries.join("a", 1, at: at(1))
        queries.leave("a") { $0 == 1 }
        let second = queries.join("a", 2, at: at(9))
        #expect(first.isFirst && !second.isFirst && second.startedAt == at(1))
        #expect(queries.finish("a") == [2])
        #expect(queries.join("a", 3, at: at(10)).startedAt == at(10))
    }

    @Test func `a lookup is as old as its oldest DNS query, and void if that has expired`() throws {
        var start = LookupStart(at: at(10))
        start.rely(onDNSQueryStartedAt: at(11))
        try start.requireTimelyDNS(validity: .seconds(5), at: at(20))
        #expect(start.sharedTime(after: .seconds(9)) == .seconds(9))
        start.rely(onDNSQueryStartedAt: at(7))
        #expect(start.instant == at(7) && start.sharedTime(after: .seconds(9)) == .zero)
        try start.requireTimelyDNS(validity: .seconds(5), at: at(11))
        #expect(throws: NodeFault.self) { try start.requireTimelyDNS(validity: .seconds(5), at: at(12)) }
    }

    @Test func `only a Sentinel id that comes back shows a name for several Sentinels`() {
        var watch = SentinelWatch()
        let warnings = ["a", "a", "b", "c", "b", "a"].map { watch.recordSentinel($0, at: .host("s", port: 1)) }
        #expect(warnings.map { $0 != nil } == [false, false, false, false, true, false])
    }

    @Test func `a marker that keeps getting another epoch shows a client with another URL`() {
        var watch = RivalWatch()
        let own = Term(runID: "a", replicationID: "x", epoch: 3)
        let other = Term(runID: "a", replicationID: "x", epoch: 0)
        let warnings = [other, own, other, other, other].map { watch.recordLookup(of: own, marked: $0) }
        #expect(warnings.map { $0 != nil } == [false, false, false, true, false])
        #expect(watch.hasRival && watch.suspectsRival(marked: own))
        watch.pauseIsOver()
        #expect(!watch.hasRival && !watch.suspectsRival(marked: own) && watch.suspectsRival(marked: other))
    }
}
