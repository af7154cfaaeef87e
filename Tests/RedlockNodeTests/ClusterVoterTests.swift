import RedlockNode
import TestSupport
import Testing

@Suite(.takesTurns) struct ClusterVoterTests {
    @Test func `the tags stay as they are stored, each in its own part of the slots`() throws {
        let three = try #require(ClusterVoter.all(count: 3))
        let five = try #require(ClusterVoter.all(count: 5))
        #expect(three.map(\.tag) == ["{voter1-720}", "{voter2-719}", "{voter3-089}"])
        #expect(five.map(\.tag) == ["{voter1-760}", "{voter2-709}", "{voter3-604}", "{voter4-288}", "{voter5-518}"])
        for voters in [three, five] { #expect(voters.map { $0.slot * voters.count / ClusterSlots.count } == Array(voters.indices)) }
    }

    @Test(arguments: [
        ("{voter1-720}a{voter1-720}", "{voter2-719}a{voter1-720}"), ("redlock.fence:{voter1-720}a", "redlock.fence:{voter2-719}a"),
        ("0123 holder:{voter1-720}", "0123 holder:{voter1-720}"), ("redlock.admitted", "redlock.admitted"), ("", ""),
    ])
    func `only the tag of a key is translated, in both directions`(first: String, second: String) throws {
        let voter = try #require(ClusterVoter.all(count: 3))[1]
        #expect(voter.translating(Array(first.utf8)) == Array(second.utf8))
        #expect(voter.translating(Array(second.utf8)) == Array(first.utf8))
    }

    @Test(arguments: ["1", "4", "7", "-3", "three"])
    func `any other number of voters is refused`(count: String) {
        #expect(throws: NodeEndpointError.voterCount) { try NodeEndpoint("redis+cluster://a,b,c?voters=\(count)") }
    }

    @Test(arguments: ["redis://a?voters=3", "redis://a?failover=1s&voters=3", "redis+sentinel://a,b,c/name?voters=3"])
    func `voters need a Cluster`(url: String) {
        #expect(throws: NodeEndpointError.votersWithoutCluster) { try NodeEndpoint(url) }
    }
}
