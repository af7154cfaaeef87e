import RedlockCore
import TestSupport
import Testing

@testable import RedlockNode

/// The parsers of what a Sentinel or a Cluster node says about the primary.
@Suite(.takesTurns) struct WitnessReportTests {
    private static let witness = NodeEndpoint.Address.host("asked", port: 1)
    private static let clusterNodes = """
        aaa 10.0.0.1:7000@17000,a.example myself,master - 0 0 1 connected 0-5460 [93->-bbb]
        bbb 2001:db8::2:7001@17001,,shard-id=5 master - 0 1797497165482 2 connected 5461-10922 16383 [93-<-aaa]
        ccc 10.0.0.3:7002@17002 slave aaa 0 1797497165482 1 connected

        """

    private func bulk(_ text: String) -> RESPValue { .bulk(Array(text.utf8)) }

    private func sentinelReport(_ fields: [String], announcing announced: RESPValue = .null) throws(NodeFault) -> WitnessReport {
        try WitnessReport(sentinelReplies: [bulk("id"), .array(fields.map(bulk)), announced], name: "locks", of: .plain)
    }

    private func clusterReport(_ text: String, slots: RESPValue = .null, slot: Int, prefersHostnames: Bool = false) throws(NodeFault)
        -> WitnessReport
    {
        try WitnessReport(
            clusterReplies: [bulk(text), slots], from: Self.witness, slot: slot, prefersHostnames: prefersHostnames, of: .plain)
    }

    /// Checks that damaged replies give both reports and faults, with valid addresses and printable messages.
    private func expectUsable(_ results: [Result<WitnessReport, NodeFault>]) {
        var reports = 0
        for result in results {
            switch result {
            case .success(let report):
                reports += 1
                #expect(!report.primary.addresses.isEmpty)
                for address in report.primary.addresses {
                    #expect((try? NodeEndpoint("redis://" + address.text.replacing("%", with: "%25"))) != nil, "\(report)")
                }
            case .failure(let fault):
                #expect(!fault.detail.hasControlCharacter)
            }
        }
        #expect((1..<results.count).contains(reports))
    }

    // MARK: Sentinel

    @Test(arguments: Fuzzing.seeds)
    func `a Sentinel's fields may come in any order`(seed: UInt64) throws {
        var random = Jitter(seed: seed)
        for _ in 0..<100 {
            let host = random.pick(["10.0.0.1", "::1", "redis-0.example"])
            let port = Int.random(in: 1...65535, using: &random)
            let epoch = random.next()
            let pairs = [["name", "ip"], ["ip", host], ["port", "\(port)"], ["config-epoch", "\(epoch)"], ["flags", "master"]]
            let report = try sentinelReport(pairs.shuffled(using: &random).flatMap(\.self))
            #expect(report == WitnessReport(witnessID: "id", primary: NamedPrimary(epoch: epoch, addresses: [.host(host, port: port)])))
        }
    }

    @Test(arguments: [("wait_promotion", "old"), ("reconf_slaves", "new"), ("update_config", "new")])
    func `the leader of a failover names the promoted replica from the moment at which it has the new epoch`(state: String, host: String)
        throws
    {
        let fields = ["ip", "old", "port", "1", "runid", "former", "config-epoch", "7", "failover-state", state]
        let report = try sentinelReport(fields, announcing: .array([bulk("new"), bulk("1")]))
        let id: NamedPrimary.ID? = host == "old" ? .process(runID: "former") : nil
        #expect(report.primary == NamedPrimary(epoch: 7, addresses: [.host(host, port: 1)], id: id))
    }

    @Test func `the right to ask for the announced address is needed only while leading a failover`() throws {
        let fields = ["ip", "old", "port", "1", "config-epoch", "7"]
        let denial = RESPValue.error("NOPERM this user has no permissions")
        #expect(try sentinelReport(fields, announcing: denial).lacksOptionalRight)
        let fault = #expect(throws: NodeFault.self) {
            try sentinelReport(fields + ["failover-state", "reconf_slaves"], announcing: denial)
        }
        #expect(fault?.detail.contains("+sentinel|get-master-addr-by-name") == true)
    }

    @Test(arguments: [
        ("ERR No such master with that name", NodeFault.Kind.unfit, "monitors no primary named \"locks\""),
        ("ERR unknown command 'SENTINEL'", .unfit, "is not a Sentinel"),
        ("NOPERM this user has no permissions", .denied, "grant +sentinel|master"),
    ])
    func `a Sentinel's error names its cause`(text: String, kind: NodeFault.Kind, cause: String) {
        let fault = #expect(throws: NodeFault.self) {
            try WitnessReport(sentinelReplies: [bulk("id"), .error(text), .null], name: "locks", of: .plain)
        }
        #expect(fault?.kind == kind)
        #expect(fault?.detail.contains(cause) == true)
    }

    @Test(arguments: Fuzzing.seeds)
    func `a damaged reply of a Sentinel gives a valid address or a fault`(seed: UInt64) {
        var random = Jitter(seed: seed)
        let oddReplies: [RESPValue] = [.null, .integer(1), .array([]), .array([.null]), .bulk([0xFF]), .error("ERR \u{1B}[2J\n")]
        var results: [Result<WitnessReport, NodeFault>] = []
        for _ in 0..<1500 {
            let text = Fuzzing.mutated("name locks ip 10.0.0.1 port 6379 flags master config-epoch 12 quorum 2", using: &random)
            var replies = [bulk("id"), .array(text.split(separator: " ").map { bulk(String($0)) }), .null]
            switch Int.random(in: 0..<10, using: &random) {
            case 0: replies[random.pick([0, 1])] = random.pick(oddReplies)
            case 1: replies.removeLast(random.pick([1, 2]))
            default: break
            }
            results.append(Result { () throws(NodeFault) in try WitnessReport(sentinelReplies: replies, name: "locks", of: .plain) })
        }
        expectUsable(results)
    }

    // MARK: Cluster

    @Test func `a slot belongs to the node that lists it, also while it is being moved away`() throws {
        let first = NamedPrimary(
            epoch: 1, addresses: [.host("10.0.0.1", port: 7000), .host("a.example", port: 7000)], id: .clusterNode("aaa"))
        let second = NamedPrimary(epoch: 2, addresses: [.host("2001:db8::2", port: 7001)], id: .clusterNode("bbb"))
        for (slot, owner) in [(0, first), (93, first), (5460, first), (5461, second), (10922, second), (16383, second)] {
            #expect(try clusterReport(Self.clusterNodes, slot: slot) == WitnessReport(witnessID: "aaa", primary: owner))
        }
        let fault = #expect(throws: NodeFault.self) { try clusterReport(Self.clusterNodes, slot: 10923) }
        #expect(fault?.detail.contains("knows no owner of hash slot 10923") == true)
    }

    @Test func `an announced host name is used on request, and a node without an address is where it was asked`() throws {
        #expect(
            try clusterReport(Self.clusterNodes, slot: 0, prefersHostnames: true).primary.addresses[0] == .host("a.example", port: 7000))
        #expect(try clusterReport(Self.clusterNodes, slot: 5461, prefersHostnames: true).primary.addresses[0].text == "[2001:db8::2]:7001")
        #expect(try clusterReport("aaa :7000@17000 myself,master - 0 0 0 connected 0-16383", slot: 5).primary.addresses[0] == Self.witness)
    }

    @Test(
        arguments: [
            ("a.example", ["a.example:6000", "10.0.0.1:7000", "a.example:7000"]), (nil, ["asked:6000", "10.0.0.1:7000", "a.example:7000"]),
            ("?", ["10.0.0.1:7000", "a.example:7000"]),
        ] as [(String?, [String])])
    func `the endpoint that the Cluster prefers comes first`(endpoint: String?, expected: [String]) throws {
        func entry(_ endpoint: RESPValue, _ id: String) -> RESPValue {
            .array([.integer(0), .integer(1), .array([endpoint, .integer(6000), bulk(id)])])
        }
        let slots = RESPValue.array([entry(bulk("other"), "bbb"), entry(endpoint.map(bulk) ?? .null, "aaa")])
        #expect(try clusterReport(Self.clusterNodes, slots: slots, slot: 0).primary.addresses.map(\.text) == expected)
    }

    @Test(arguments: [
        ("ERR This instance has cluster support disabled", NodeFault.Kind.unfit, "is not a node of a Redis Cluster"),
        ("NOPERM this user has no permissions", .denied, "grant +cluster|nodes"),
    ])
    func `a Cluster node's error names its cause`(text: String, kind: NodeFault.Kind, cause: String) {
        let fault = #expect(throws: NodeFault.self) {
            try WitnessReport(clusterReplies: [.error(text)], from: Self.witness, slot: 0, prefersHostnames: false, of: .plain)
        }
        #expect(fault?.kind == kind)
        #expect(fault?.detail.contains(cause) == true)
    }

    @Test(arguments: Fuzzing.seeds)
    func `a damaged reply of a Cluster node gives a valid address or a fault`(seed: UInt64) {
        var random = Jitter(seed: seed)
        var results: [Result<WitnessReport, NodeFault>] = []
        for _ in 0..<1000 {
            let text = Fuzzing.mutated(Self.clusterNodes, using: &random)
            let slot = random.pick([0, 93, 5461, 16383])
            let prefersHostnames = Bool.random(using: &random)
            results.append(Result { () throws(NodeFault) in try clusterReport(text, slot: slot, prefersHostnames: prefersHostnames) })
        }
        expectUsable(results)
    }
}
