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
        var counter = EvictionCounter()
        let first = try server("evicted_keys:10")
        counter.record(10, of: first, at: at(1))
        counter.record(50, of: try server("evicted_keys:50", runID: "promoted"), at: at(2))
        #expect(counter.lastRiseAt == nil)
        counter.record(11, of: first, at: at(3))
        #expect(counter.lastRiseAt == at(3))
        counter.record(11, of: first, at: at(4))
        counter.record(0, of: first, at: at(5))
        #expect(counter.lastRiseAt == at(3), "the statistics were reset")
        counter.record(1, of: first, at: at(6))
        #expect(counter.lastRiseAt == at(6))
    }
}
