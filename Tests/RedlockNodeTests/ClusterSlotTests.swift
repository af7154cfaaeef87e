import RedlockCore
import RedlockNode
import TestSupport
import Testing

/// The hash slot of a key must be the one that Redis computes.
@Suite(.takesTurns) struct ClusterSlotTests {
    private func slot(_ key: String) -> Int { ClusterSlots.slot(of: key.utf8) }

    /// The first value is the check value of CRC-16/XMODEM. The others are replies to `CLUSTER KEYSLOT`.
    @Test(arguments: [("123456789", 0x31C3), ("", 0), ("foo", 12182), ("bar", 5061), ("somekey", 11058), ("foo{hash_tag}", 2515)])
    func `known keys have their known slots`(key: String, expected: Int) {
        #expect(slot(key) == expected)
    }

    /// The examples of the Cluster specification.
    @Test(
        arguments: [
            ("{user1000}.following", "user1000"), ("foo{}{bar}", nil), ("foo{{bar}}zap", "{bar"), ("foo{bar}{zap}", "bar"), ("}a{", nil),
        ] as [(String, String?)])
    func `the hash tag is between the first brace and the next closing one`(key: String, tag: String?) {
        #expect(ClusterSlots.hashTag(in: key.utf8).map { String(decoding: $0, as: UTF8.self) } == tag)
    }

    @Test(arguments: Fuzzing.seeds)
    func `whatever follows a hash tag does not change the slot`(seed: UInt64) {
        var random = Jitter(seed: seed)
        let alphabet = Array("{}ab".utf8) + [0, 0xFF]
        for _ in 0..<1000 {
            let key = (0..<Int.random(in: 0...12, using: &random)).map { _ in random.pick(alphabet) }
            #expect((0..<ClusterSlots.count).contains(ClusterSlots.slot(of: key)))
            #expect(ClusterSlots.slot(of: Array("x{foo}".utf8) + key) == 12182)
        }
    }
}
