package import RedlockCore

/// Who has a lock, going by the values that the nodes store under its key. Pure.
///
/// This is the one decision behind `status(of:)` and the verdicts of the `redlock` command.
package struct LockTally {
    /// The value that most nodes stand for, as one of them stores it; nil if no node has the key.
    package let value: [UInt8]?
    /// The indices of the nodes that stand for `value`.
    package let supporters: [Int]
    let outcome: QuorumValue

    /// Whether a quorum stands for `value`.
    package var isTaken: Bool { outcome != .absent && outcome != .unknown }

    /// - Parameter values: one for each node that has answered and may vote; nil if it has no such key.
    package init(_ values: [[UInt8]?], in quorum: Quorum) {
        let cooldowns = values.map { $0.flatMap(Cooldown.init(value:)) }
        // The end of a cooldown is left out, because it may differ on a node that got the release late.
        var claims = zip(values, cooldowns).map { value, cooldown in
            cooldown.map { Cooldown(grantedAtMs: $0.grantedAtMs, holder: $0.holder).value } ?? value
        }
        // A lock whose release into a cooldown has reached only some nodes has no value on a quorum, but is not free.
        if QuorumValue(claims, in: quorum) == .absent, let cooldown = cooldowns.compactMap(\.self).first {
            for (index, value) in values.enumerated() {
                guard let value, value != LockValue.shared, cooldowns[index] == nil, LockValue(value).name == cooldown.holder else {
                    continue
                }
                claims[index] = Cooldown(grantedAtMs: cooldown.grantedAtMs, holder: cooldown.holder).value
            }
        }
        let supporters = Self.largestGroup(in: claims)
        let shownNode = supporters.first { cooldowns[$0] != nil } ?? supporters.first
        self.supporters = supporters
        value = shownNode.flatMap { values[$0] }
        outcome = QuorumValue(claims, in: quorum)
    }

    /// The most common of these values, and how often it occurs. The first one wins a tie.
    package static func mostCommon(_ values: [[UInt8]]) -> (value: [UInt8], count: Int)? {
        let group = largestGroup(in: values)
        return group.first.map { (values[$0], group.count) }
    }

    private static func largestGroup(in values: [[UInt8]?]) -> [Int] {
        let groups = values.compactMap(\.self).map { value in values.indices.filter { values[$0] == value } }
        return groups.max { $0.count < $1.count } ?? []
    }
}
