import RedlockCore
import TestSupport
import Testing

@testable import RedlockNode

@Suite(.takesTurns) struct EvictionTests {
    private func server(_ info: String, runID: String = "abc") throws -> ServerIdentity {
        try ServerIdentity(ServerInfo("run_id:\(runID)\nuptime_in_seconds:100\nrole:master\n\(info)"), readAt: at(0))
    }

    private func at(_ milliseconds: Int64) -> Instant { Instant(nanoseconds: milliseconds * 1_000_000) }

    @Test func `a server may evict locks if it has such a policy, unless it says that it has no limit`() throws {
        #expect(try EvictionRisk(of: server("maxmemory_policy:noeviction\nmaxmemory:1000")) == nil)
        #expect(try EvictionRisk(of: server("maxmemory_policy:volatile-lru\nmaxmemory:0")) == nil)
        #expect(try EvictionRisk(of: server("maxmemory_policy:volatile-lru"))?.hasEvicted == false)
        let risk = try #require(EvictionRisk(of: server("maxmemory_policy:allkeys-lfu\nmaxmemory:1000\nevicted_keys:3")))
        #expect(risk.hasEvicted && risk.policy == "allkeys-lfu")
    }

    @Test func `only a count that rises within one server process is evidence`() throws {
        var detector = KeyLossDetector(scope: .nothing)
        detector.recordHandshake(with: try server("evicted_keys:10"), isSameData: false)
        detector.checkCount(evictedKeys: 10, commands: 1, at: at(1))
        detector.recordHandshake(with: try server("evicted_keys:50", runID: "promoted"), isSameData: false)
        detector.checkCount(evictedKeys: 50, commands: 1, at: at(2))
        #expect(detector.lastEvictionAt == nil)
        detector.checkCount(evictedKeys: 51, commands: 2, at: at(3))
        #expect(detector.lastEvictionAt == at(3))
        detector.checkCount(evictedKeys: 51, commands: 3, at: at(4))
        detector.checkCount(evictedKeys: 0, commands: 1, at: at(5))
        #expect(detector.lastEvictionAt == at(3), "the statistics were reset")
        detector.checkCount(evictedKeys: 1, commands: 2, at: at(6))
        #expect(detector.lastEvictionAt == at(6))
        #expect(detector.latest == nil && !detector.needsExamination)
    }

    @Test(
        arguments: [
            ("# Stats\r\nevicted_keys:42\r\n", 42), ("# Stats\r\ntotal_evicted_keys:7\r\nevicted_keys:0", 0), ("# Stats\r\n", nil),
            ("", nil),
            ("# Stats\r\nevicted_keys:\r\n", nil), ("# Stats\r\nevicted_keys:-1\r\n", nil),
            ("\nevicted_keys:99999999999999999999\r\n", nil),
        ] as [(String, Int64?)])
    func `the count is read from the reply without parsing its other fields`(text: String, count: Int64?) throws {
        let tape = try #require(try Replies.tape("$\(text.utf8.count)\r\n\(text)\r\n"))
        #expect(tape.count(after: "\nevicted_keys:") == count)
    }
}
