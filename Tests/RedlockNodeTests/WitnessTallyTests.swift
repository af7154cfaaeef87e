import TestSupport
import Testing

@testable import RedlockNode

/// A lookup finds a primary only if a majority of the listed witnesses names it. Otherwise its fault names the cause.
@Suite(.takesTurns) struct WitnessTallyTests {
    private typealias Answer = Result<WitnessReport, NodeFault>

    private let silence = Answer.failure(NodeFault(.notConnected, "did not respond"))

    private func witness(_ id: String, names host: String, epoch: UInt64 = 1, nodeID: String? = nil, runID: String? = nil) -> Answer {
        let primaryID = nodeID.map(NamedPrimary.ID.clusterNode) ?? runID.map { .process(runID: $0) }
        return .success(WitnessReport(witnessID: id, primary: NamedPrimary(epoch: epoch, addresses: [.host(host, port: 1)], id: primaryID)))
    }

    /// A tally of `count` witnesses, of which the first ones have given these answers.
    private func tally(of count: Int, _ noun: String, _ answers: [Answer]) -> WitnessTally {
        let hosts = (1...count).map { "w\($0):2" }.joined(separator: ",")
        let url = noun == "Sentinels" ? "redis+sentinel://\(hosts)/name?failover=1s" : "redis+cluster://\(hosts)?failover=1s"
        var tally = WitnessTally(of: (try? NodeEndpoint(url))?.failover ?? NodeEndpoint.Failover(.address))
        for (index, answer) in answers.enumerated() { tally.record(answer, from: index) }
        return tally
    }

    private func fault(of tally: WitnessTally) throws -> NodeFault {
        let outcome = try #require(tally.outcome)
        return try #require(throws: NodeFault.self) { try outcome.get() }
    }

    @Test(arguments: [(1, 1), (2, 2), (3, 2), (4, 3), (5, 3), (16, 9)])
    func `a majority of the listed witnesses decides without the others`(count: Int, majority: Int) throws {
        let answers = (0..<majority).map { witness("\($0)", names: "p") }
        #expect(tally(of: count, "Sentinels", Array(answers.dropLast())).outcome == nil)
        #expect(try tally(of: count, "Sentinels", answers).outcome?.get().addresses == [.host("p", port: 1)])
    }

    @Test func `a witness that names a former primary is outvoted`() throws {
        let answers = [witness("a", names: "old"), witness("b", names: "new", epoch: 2), witness("c", names: "new", epoch: 2)]
        #expect(try tally(of: 3, "Sentinels", answers).outcome?.get() == NamedPrimary(epoch: 2, addresses: [.host("new", port: 1)]))
    }

    @Test func `Sentinels that disagree about the address or the epoch are each quoted`() throws {
        let answers = [witness("a", names: "p"), witness("b", names: "p", epoch: 2), witness("c", names: "q", epoch: 2)]
        #expect(tally(of: 3, "Sentinels", Array(answers.prefix(2))).outcome == nil)
        let fault = try fault(of: tally(of: 3, "Sentinels", answers))
        #expect(fault.kind == .notConnected)
        #expect(fault.detail.contains("its Sentinels disagree about the primary"))
        #expect(fault.detail.contains("w1:2 reports p:1 in epoch 1; w2:2 reports p:1 in epoch 2; w3:2 reports q:1 in epoch 2"))
    }

    @Test func `a Cluster without a majority says how many nodes answered, and why the others did not`() throws {
        let fault = try fault(of: tally(of: 3, "Cluster nodes", [witness("a", names: "p", nodeID: "n"), silence, silence]))
        #expect(fault.kind == .notConnected)
        #expect(fault.detail.contains("only 1 of its 3 listed Cluster nodes report one, and 2 must agree"))
        #expect(fault.detail.contains("w2:2 did not respond; w3:2 did not respond"))
    }

    @Test func `Cluster nodes agree by the owner's id, however they spell its address`() throws {
        let first = witness("a", names: "p", nodeID: "n")
        #expect(
            try tally(of: 3, "Cluster nodes", [first, witness("b", names: "alias", nodeID: "n")]).outcome?.get().id == .clusterNode("n"))
        #expect(tally(of: 3, "Cluster nodes", [first, witness("b", names: "p", nodeID: "other")]).outcome == nil)
    }

    @Test func `a Cluster node that has moved is sought where the others see it, in any order of the URL`() throws {
        let moved = witness("n", names: "old", nodeID: "n")
        let other = witness("b", names: "new", nodeID: "n")
        #expect(try tally(of: 3, "Cluster nodes", [moved, other]).outcome?.get().addresses.map(\.text) == ["new:1", "old:1", "w1:2"])
        #expect(try tally(of: 3, "Cluster nodes", [other, moved]).outcome?.get().addresses.map(\.text) == ["new:1", "old:1", "w2:2"])
    }

    @Test func `a Cluster's primary is also sought at the listed addresses that have not answered yet`() throws {
        let answers = [witness("a", names: "private", nodeID: "n"), witness("b", names: "private", nodeID: "n")]
        #expect(try tally(of: 3, "Cluster nodes", answers).outcome?.get().addresses.map(\.text) == ["private:1", "w3:2"])
    }

    @Test func `Sentinels that spell the address differently agree by the run id, which the server must then have`() throws {
        let first = witness("a", names: "p", runID: "r")
        #expect(try tally(of: 3, "Sentinels", [first, witness("b", names: "alias", runID: "r")]).outcome?.get().id == .process(runID: "r"))
        let byAddress = try #require(tally(of: 3, "Sentinels", [first, witness("b", names: "p", runID: "older")]).outcome)
        #expect(try byAddress.get().id == nil)
        #expect(tally(of: 3, "Sentinels", [first, witness("b", names: "alias", runID: "other")]).outcome == nil)
        #expect(tally(of: 3, "Sentinels", [first, witness("b", names: "alias", epoch: 2, runID: "r")]).outcome == nil)
    }

    @Test func `a host under two names counts once`() throws {
        let fault = try fault(of: tally(of: 3, "Sentinels", [witness("a", names: "p"), witness("a", names: "p"), silence]))
        #expect(fault.detail.contains("only 1 of its 3"))
        #expect(fault.detail.contains("w2:2 has the same id as w1:2") && fault.detail.contains("sentinel myid"))
    }

    @Test func `only the first result of a witness counts`() {
        var tally = tally(of: 3, "Sentinels", [witness("a", names: "p"), silence])
        tally.record(witness("b", names: "p"), from: 1)
        #expect(tally.outcome == nil)
    }

    @Test(arguments: [NodeFault.Kind.denied, .tls, .unfit])
    func `a fault that waiting cannot cure keeps its kind if it alone prevents a majority`(kind: NodeFault.Kind) throws {
        let refusal = Answer.failure(NodeFault(kind, "refuses"))
        #expect(try fault(of: tally(of: 3, "Sentinels", [refusal, refusal, witness("c", names: "p")])).kind == kind)
        #expect(try fault(of: tally(of: 3, "Sentinels", [refusal, silence, witness("c", names: "p")])).kind == .notConnected)
    }
}
