import RedlockCore

/// What the nodes' answers prove about the value of one key. Pure.
enum QuorumValue: Equatable {
    /// A quorum stores this value.
    case agreed([UInt8])
    /// No value can have a quorum, even if all nodes that did not answer store it.
    case absent
    case unknown

    /// - Parameter values: one for each node that has answered; nil if it has no such key.
    init(_ values: [[UInt8]?], in quorum: Quorum) {
        let tallies = values.compactMap(\.self).map { value in (value: value, nodes: values.count { $0 == value }) }
        let mostCommon = tallies.max { $0.nodes < $1.nodes }
        let unanswered = quorum.nodes - values.count
        if let mostCommon, mostCommon.nodes >= quorum.needed {
            self = .agreed(mostCommon.value)
        } else {
            self = (mostCommon?.nodes ?? 0) + unanswered < quorum.needed ? .absent : .unknown
        }
    }
}
