import RedlockCore
import TestSupport
import Testing

@testable import RedlockNode

/// The conditions for an heir, one at a time. Q is 65 s and W is 5 s. With a D of 20 s, the longest gap is 40 s.
@Suite(.takesTurns) struct HeirRuleTests {
    private static let formerInItsTerm = [
        "run_id": "a", "uptime_in_seconds": "9", "master_replid": "old", "total_net_repl_input_bytes": "5000",
        "total_net_repl_output_bytes": "700",
    ]
    private static let heir = [
        "run_id": "b", "uptime_in_seconds": "9", "master_replid": "new", "master_replid2": "old", "second_repl_offset": "901",
        "total_net_repl_input_bytes": "900", "total_net_repl_output_bytes": "0",
    ]
    private static let follower = [
        "run_id": "a", "role": "slave", "master_replid": "new", "master_replid2": "old", "second_repl_offset": "901",
        "slave_read_only": "1", "slave_read_repl_offset": "1000", "total_net_repl_input_bytes": "5100",
        "total_net_repl_output_bytes": "900",
    ]

    /// An empty value hides a field.
    private func info(_ fields: [String: String], with changes: [String: String]) -> ServerInfo {
        ServerInfo(fields.merging(changes) { $1 }.filter { !$0.value.isEmpty }.map { "\($0.key):\($0.value)\r\n" }.joined())
    }

    /// The first obstacle, after these changes to a lossless failover from epoch 3.
    private func obstacle(
        former: [String: String] = [:], inItsTerm: [String: String] = [:], heir: [String: String] = [:], lookedUp: Int64 = 2_000,
        gap: Int64 = 39, url: String = "redis://a?failover=20s", epoch: UInt64 = 3, evictions: EvictionHistory = .ignored
    ) -> HeirObstacle? {
        let term = Term(runID: "a", replicationID: "old", epoch: 3)
        let marker = TermMarker(term: term, since: .seconds(1_000), lookedUp: .seconds(lookedUp), origin: .first)
        let lookup = Instant(nanoseconds: 0)
        let reading = TermReading(marker: marker, serverTime: .seconds(2_000), askedAt: lookup, answeredAt: lookup)
        do {
            let node = try NodeEndpoint(url)
            let timing = FailoverTiming(
                delay: node.failover?.delay ?? .zero, longestLock: .seconds(65), drift: DriftBound(partsPerMillion: 0, constant: .zero))
            let inheritance = try Inheritance(
                from: ServerIdentity(info(Self.formerInItsTerm, with: inItsTerm), readAt: lookup),
                to: ServerIdentity(info(Self.heir, with: heir), readAt: lookup))
            let rule = HeirRule(
                former: TermTracker(timing, reading: reading, lookupStartedAt: lookup),
                heir: Term(runID: "b", replicationID: "new", epoch: epoch), inheritance: inheritance, of: node, at: lookup + .seconds(gap),
                timing: timing, evictions: evictions)
            try rule.checkTerms()
            try rule.checkFormerPrimary(info(Self.follower, with: former))
            return nil
        } catch {
            #expect(error is HeirObstacle)
            return error as? HeirObstacle
        }
    }

    @Test func `a failover that lost nothing meets every condition`() { #expect(obstacle() == nil) }

    @Test func `the former term must have been looked up after its pause, and recently`() {
        #expect(obstacle(lookedUp: 1_090) == .formerPaused)
        #expect(obstacle(gap: 40) == .tooLate)
    }

    @Test func `the former primary must have evicted nothing for a quarantine`() {
        #expect(obstacle(former: ["evicted_keys": "5"], evictions: .unchanged(count: 5)) == nil)
        #expect(obstacle(former: ["evicted_keys": "6"], evictions: .unchanged(count: 5)) == .formerLostKeys)
        #expect(obstacle(former: ["evicted_keys": "5"], evictions: .recent) == .formerLostKeys)
    }

    @Test func `the new primary must have branched from the former term's history`() {
        #expect(obstacle(heir: ["master_replid2": "other"]) == .otherHistory)
        #expect(obstacle(heir: ["second_repl_offset": ""]) == .hiddenReplication)
    }

    @Test func `a primary that has restarted from a snapshot is no heir`() {
        #expect(obstacle(heir: ["total_net_repl_input_bytes": "0"]) == .otherHistory)
    }

    @Test(arguments: ["total_net_repl_input_bytes", "total_net_repl_output_bytes"])
    func `a counter that was hidden during the former term is not taken for zero`(field: String) {
        #expect(obstacle(inItsTerm: [field: ""]) == .hiddenReplication)
    }

    @Test(arguments: ["sync_full", "sync_partial_ok"])
    func `there is no heir unless a reset of the statistics would have shown`(counter: String) {
        let quiet = ["total_net_repl_input_bytes": "0", "total_net_repl_output_bytes": "0"]
        let served = quiet.merging([counter: "1"]) { $1 }
        func follower(served: String) -> [String: String] { ["total_net_repl_input_bytes": "100", counter: served] }
        #expect(obstacle(former: follower(served: "1"), inItsTerm: served) == nil)
        #expect(obstacle(former: follower(served: "0"), inItsTerm: served) == .possibleSnapshot)
        #expect(obstacle(former: follower(served: ""), inItsTerm: served) == .possibleSnapshot)
        #expect(obstacle(former: follower(served: "1"), inItsTerm: quiet) == .possibleSnapshot)
    }

    @Test(arguments: ["redis+sentinel://a,b,c/m", "redis+cluster://a,b,c"])
    func `with witnesses, an heir needs the next epoch, or a gap below W - D`(url: String) {
        #expect(obstacle(url: url, epoch: 4) == nil)
        for epoch: UInt64 in [0, 3, 5] {
            #expect(obstacle(gap: 4, url: url, epoch: epoch) == nil)
            #expect(obstacle(gap: 5, url: url, epoch: epoch) == .skippedEpoch)
            #expect(obstacle(gap: 4, url: url + "?failover=1s", epoch: epoch) == .skippedEpoch)
        }
    }

    @Test(arguments: [
        ("run_id", "b", HeirObstacle.formerRestarted), ("role", "master", .notFollowing), ("master_replid", "old", .notFollowing),
        ("master_replid", "twin", .notFollowing), ("master_replid2", "0", .lostWrites), ("second_repl_offset", "900", .lostWrites),
        ("slave_read_only", "0", .formerWritable), ("total_net_repl_input_bytes", "5101", .possibleSnapshot),
        ("total_net_repl_input_bytes", "100", .possibleSnapshot), ("slave_read_repl_offset", "999", .possibleSnapshot),
        ("total_net_repl_output_bytes", "699", .possibleSnapshot),
    ])
    func `each field of the former primary is needed, with its value`(field: String, value: String, expected: HeirObstacle) {
        #expect(obstacle(former: [field: value]) == expected)
        #expect(obstacle(former: [field: ""]) != nil)
    }

    @Test func `a clock that is certainly too far ahead rules an heir out`() throws {
        try HeirRule.checkClocks(heirTime: .milliseconds(1_050), formerTime: .seconds(1))
        #expect(throws: HeirObstacle.clockAhead) { try HeirRule.checkClocks(heirTime: .milliseconds(1_051), formerTime: .seconds(1)) }
    }

    @Test func `a marker that a client without the rule has written yields no heir`() {
        #expect(TermMarker.Origin(word: "successor") == .successor(.otherVersion))
    }

    @Test(arguments: [("0-6 [8-<-a]", nil), ("0-6 [7-<-a]", HeirObstacle.migration), ("0-7", .migration)])
    func `no other primary may have keys of the slot`(slots: String, expected: HeirObstacle?) {
        let view = ClusterView("b 10.0.0.2:6379@16379 myself,master - 0 0 2 connected \(slots)\n")
        func obstacle(of id: Substring) -> HeirObstacle? {
            do { try HeirRule.checkOtherPrimary(view, id: id, slot: 7) } catch { return error }
            return nil
        }
        #expect(obstacle(of: "b") == expected)
        #expect(obstacle(of: "c") == .shardSilent)
    }
}
