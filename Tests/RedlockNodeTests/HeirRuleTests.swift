import RedlockCore
import Testing

@testable import RedlockNode

/// The conditions for an heir, one at a time. Q is 65 s and D is 20 s, so the longest gap is 40 s.
@Suite struct HeirRuleTests {
    private let timing = FailoverTiming(
        delay: .seconds(20), longestLock: .seconds(65), drift: DriftBound(partsPerMillion: 0, constant: .zero))
    private static let heir = ReplicationHistory(id: "new", previousID: "old", branchOffset: 901)
    private static let follower = [
        "run_id": "a", "role": "slave", "master_replid": "new", "master_replid2": "old", "second_repl_offset": "901",
        "slave_read_only": "1",
    ]

    /// The first obstacle, after these changes to a lossless failover. An empty value hides a field of the former primary.
    private func obstacle(
        former changes: [String: String] = [:], heir: ReplicationHistory = heir, lookedUp: Int64 = 2_000, gap: Int64 = 39
    ) -> HeirObstacle? {
        let term = Term(runID: "a", replicationID: "old", epoch: 0)
        let marker = TermMarker(term: term, since: .seconds(1_000), lookedUp: .seconds(lookedUp), origin: .first)
        let lookup = Instant(nanoseconds: 0)
        let reading = TermReading(marker: marker, serverTime: .seconds(2_000), askedAt: lookup, answeredAt: lookup)
        let former = TermTracker(timing, reading: reading, lookupStartedAt: lookup)
        let rule = HeirRule(former: former, heir: heir, at: lookup + .seconds(gap), timing: timing)
        let fields = Self.follower.merging(changes) { $1 }.filter { !$0.value.isEmpty }
        do {
            try rule.checkTerms()
            try rule.checkFormerPrimary(ServerInfo(fields.map { "\($0.key):\($0.value)\r\n" }.joined()))
            return nil
        } catch {
            return error
        }
    }

    @Test func `a failover that lost nothing meets every condition`() { #expect(obstacle() == nil) }

    @Test func `the former term must have been looked up after its pause, and recently`() {
        #expect(obstacle(lookedUp: 1_090) == .formerPaused)
        #expect(obstacle(gap: 40) == .tooLate)
    }

    @Test func `the new primary must have branched from the former term's history`() {
        #expect(obstacle(heir: ReplicationHistory(id: "new", previousID: "other", branchOffset: 901)) == .otherHistory)
        #expect(obstacle(heir: ReplicationHistory(id: "new", previousID: "old")) == .hiddenReplication)
    }

    @Test(arguments: [
        ("run_id", "b", HeirObstacle.formerRestarted), ("role", "master", .notFollowing), ("master_replid", "old", .notFollowing),
        ("master_replid", "twin", .notFollowing), ("master_replid2", "0", .lostWrites), ("second_repl_offset", "900", .lostWrites),
        ("slave_read_only", "0", .formerWritable),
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
