import RedlockCore
import TestSupport
import Testing

@testable import Redlock

@Suite("The status of a node", .takesTurns)
struct NodeStatusTests {
    private static let services: [NodeStatus.Service] = [.down, .unfit, .silent, .refusesWrites, .serving]

    private static func services(where isIncluded: (NodeStatus) -> Bool, quarantineEnd: Instant? = nil) -> [NodeStatus.Service] {
        services.filter { isIncluded(NodeStatus(service: $0, quarantineEnd: quarantineEnd)) }
    }

    @Test("only a serving node votes; one that refuses writes is still read, and a silent one is still asked")
    func healthy() {
        #expect(Self.services(where: \.canVote) == [.serving])
        #expect(Self.services(where: \.isReadable) == [.refusesWrites, .serving])
        #expect(Self.services(where: \.isWorthAsking) == [.silent, .refusesWrites, .serving])
    }

    @Test("a quarantined node serves, but is neither counted, read nor asked")
    func quarantined() {
        #expect(Self.services(where: \.serves, quarantineEnd: .distantFuture) == [.serving])
        let isUsed = { (status: NodeStatus) in status.canVote || status.isReadable || status.isWorthAsking }
        #expect(Self.services(where: isUsed, quarantineEnd: .distantFuture).isEmpty)
    }

    @Test("errors for one lock are no outage, but such a node is not expected to vote")
    func errors() {
        let status = NodeStatus(service: .serving, quarantineEnd: nil, answersWithErrors: true)
        #expect(status.canVote && !status.isAnsweringWithVotes)
    }
}
