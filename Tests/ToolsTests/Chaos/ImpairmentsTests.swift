import RedlockCore
import RedlockHistory
import RedlockNode
import TestSupport
import Testing

@testable import RedlockChaos

private func second(_ count: Int64) -> Instant { Instant(nanoseconds: count * 1_000_000_000) }

private func fault(_ kind: FaultKind, nodes: [Int], from: Int64, until: Int64) -> FaultRecord {
    FaultRecord(
        kind: kind.name, breaks: kind.breaks, from: second(from), until: second(until), inForce: second(from + 1)...second(until - 1),
        detail: kind.summary, nodes: nodes)
}

private func impaired(_ node: Int, _ impairment: Impairment, from: Int64, until: Instant) -> Operation {
    Operation(at: second(from), .impaired(node: node, until: until, impairment))
}

@Suite(.takesTurns) struct ImpairmentsTests {
    private let plan = RunPlan(nodes: 3, maxTTL: .seconds(10), folder: "/nowhere")

    @Test("A killed node is certainly down from its death through most of its quarantine")
    func killed() {
        #expect(
            Impairments.of([fault(.kill, nodes: [1], from: 10, until: 20)], in: plan) == [
                impaired(1, .restarting, from: 10, until: second(20)), impaired(1, .down, from: 11, until: second(28)),
            ])
    }

    @Test("A frozen node is not certainly down while another fault may restart it")
    func overlapping() {
        let faults = [fault(.pauseLong, nodes: [0, 1], from: 10, until: 20), fault(.rolling, nodes: [1], from: 12, until: 15)]
        #expect(
            Impairments.of(faults, in: plan) == [
                impaired(0, .degraded, from: 10, until: second(20)), impaired(1, .degraded, from: 10, until: second(20)),
                impaired(0, .down, from: 11, until: second(19)), impaired(1, .restarting, from: 12, until: second(15)),
            ])
    }

    @Test("After a broken assumption, all nodes are in doubt until the end")
    func outside() {
        let expected = (0..<3).map { impaired($0, .restarting, from: 10, until: .distantFuture) }
        #expect(Impairments.of([fault(.promote, nodes: [2], from: 10, until: 20)], in: plan) == expected)
    }

    @Test("An eviction or a flush breaks no assumption, and impairs its nodes like a restart", arguments: [FaultKind.evict, .flushall])
    func lostKeys(kind: FaultKind) {
        let expected = [impaired(2, .restarting, from: 10, until: second(22)), Operation(at: second(10), .keysMayVanish)]
        #expect(Impairments.of([fault(kind, nodes: [2], from: 10, until: 20)], in: plan) == expected)
    }

    @Test("A failover impairs other voters only during the election, and a dead primary's is certainly down for most of a pause")
    func failover() {
        var plan = RunPlan(FailoverPlan(.voters), folder: "/nowhere")
        plan.nodes = 3
        let pause = FailoverPlan(.voters).timing(maxTTL: plan.maxTTL).pause
        var kill = fault(.kill, nodes: [0], from: 10, until: 20)
        kill.inForce = second(13)...second(13)
        let election = [1, 2].map { Operation(at: second(10) + .milliseconds(1500), .impaired(node: $0, until: second(13), .failingOver)) }
        let doubt = impaired(0, .failingOver, from: 10, until: second(20))
        let death = impaired(0, .down, from: 13, until: second(10) + pause * 9 / 10)
        #expect(Impairments.of([kill], in: plan) == [doubt] + election + [death])
    }

    @Test("A long stall of one client puts all nodes in doubt, and a short one does not")
    func stalls() {
        let history = History([
            Operation(at: second(1), process: 1, .paused), Operation(at: second(1) + .milliseconds(30), process: 1, .resumed),
            Operation(at: second(2), process: 2, .paused), Operation(at: second(3), process: 2, .resumed),
        ])
        #expect(Impairments.ofStalledClients(in: history, nodes: 3) == (0..<3).map { impaired($0, .degraded, from: 2, until: second(3)) })
    }
}
