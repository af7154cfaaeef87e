import RedlockCore
import TestSupport
import Testing

@testable import Redlock

@Suite(.takesTurns) struct ConnectionGateTests {
    private static func begun() -> ConnectionGate {
        var wait = ConnectionGate()
        wait.begin(at: .ms(0), timeout: .seconds(1), quorum: Quorum(nodes: 3))
        return wait
    }

    /// All three nodes are up.
    private static func over() -> ConnectionGate {
        var wait = begun()
        for index in 0..<3 { wait.node(NodeID(index), isUp: true, votingNodes: index + 1, at: .ms(1)) }
        return wait
    }

    @Test func `the first attempts wait for all nodes, for those that fail, or a short time once there is a quorum`() {
        #expect(Self.over().isOpen)
        var wait = Self.begun()
        wait.node(NodeID(0), isUp: true, votingNodes: 1, at: .ms(1))
        #expect(!wait.isOpen && wait.deadline == .ms(1000))
        wait.node(NodeID(1), isUp: true, votingNodes: 2, at: .ms(2))
        #expect(!wait.isOpen && wait.deadline == .ms(52))
        wait.check(at: .ms(51))
        #expect(!wait.isOpen)
        wait.check(at: .ms(52))
        #expect(wait.isOpen)
        var other = Self.begun()
        for index in 0..<3 { other.node(NodeID(index), isUp: false, votingNodes: 0, at: .ms(1)) }
        #expect(other.isOpen)
    }

    @Test func `a quorum of lost connections is waited for again, until the nodes fail to connect`() {
        var wait = Self.over()
        wait.node(NodeID(0), isUp: false, votingNodes: 2, at: .ms(5000))
        #expect(wait.isOpen, "there is still a quorum")
        wait.node(NodeID(1), isUp: false, votingNodes: 1, at: .ms(5000))
        #expect(!wait.isOpen && wait.deadline == .ms(6000))
        var back = wait
        back.node(NodeID(1), isUp: true, votingNodes: 2, at: .ms(5020))
        back.node(NodeID(0), isUp: true, votingNodes: 3, at: .ms(5021))
        #expect(back.isOpen)
        wait.node(NodeID(1), isUp: false, votingNodes: 1, at: .ms(5020))
        wait.node(NodeID(0), isUp: false, votingNodes: 1, at: .ms(5020))
        #expect(wait.isOpen, "this is an outage")
        wait.node(NodeID(0), isUp: false, votingNodes: 1, at: .ms(5100))
        #expect(wait.isOpen, "it goes on")
    }
}

extension Instant {
    fileprivate static func ms(_ count: Int64) -> Instant { Instant(nanoseconds: count * 1_000_000) }
}
