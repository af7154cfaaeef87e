/// One Cluster node's view of its Cluster: the reply to `CLUSTER NODES`.
package struct ClusterView {
    /// One line of the reply: `ID IP:PORT@BUS[,HOSTNAME] FLAGS PRIMARY PING PONG EPOCH LINK SLOTS…`.
    package struct Member {
        let id: Substring
        let flags: [Substring]
        /// The id of the primary that this node replicates; `-` for a primary.
        let primaryID: Substring
        let epoch: UInt64
        private let addressField: Substring
        /// Fields such as `7` or `0-5460`, `[93->-ID]` for a slot that is migrating away, and `[77-<-ID]` for one that is
        /// being imported.
        private let slotFields: ArraySlice<Substring>

        fileprivate init?(_ line: Substring) {
            let fields = line.split(separator: " ")
            guard fields.count >= 8, let epoch = UInt64(fields[6]) else { return nil }
            id = fields[0]
            addressField = fields[1]
            flags = fields[2].split(separator: ",")
            primaryID = fields[3]
            self.epoch = epoch
            slotFields = fields[8...]
        }

        var isMyself: Bool { flags.contains("myself") }
        var isReplica: Bool { flags.contains("slave") }
        /// Whether the answering node gets no replies from this one, or has lost its address.
        var hasFailed: Bool { flags.contains { ["fail", "fail?", "noaddr"].contains($0) } }

        func owns(_ slot: Int) -> Bool { slots.contains { $0.contains(slot) } }

        /// Whether the node takes keys of a slot that it does not own yet. Only its own line shows that.
        func isImporting(_ slot: Int) -> Bool { slotFields.contains { $0.hasPrefix("[\(slot)-<-") } }

        /// The hash slots of this node. A migrating slot belongs to its old node until the migration is complete.
        package var slots: [ClosedRange<Int>] { slotFields.compactMap(Self.range) }

        /// How many slots this node serves. Slots that are migrating away do not count.
        var servedSlotCount: Int {
            let migrating = slotFields.count { $0.hasPrefix("[") && $0.contains("->-") }
            return max(slots.reduce(0) { $0 + $1.count } - migrating, 0)
        }

        /// The node's IP address and port; nil if they are unknown, as on a node that has never met another.
        var ipAddress: NodeEndpoint.Address? { ipAndPort.flatMap { NodeEndpoint.Address(reportedHost: $0.ip, port: $0.port) } }

        /// The node's announced host name and its port; nil if it announces none.
        var namedAddress: NodeEndpoint.Address? {
            let parts = addressField.split(separator: ",", omittingEmptySubsequences: false)
            guard parts.count > 1, let port = ipAndPort?.port else { return nil }
            return NodeEndpoint.Address(reportedHost: parts[1], port: port)
        }

        private var ipAndPort: (ip: Substring, port: Substring)? {
            let text = addressField.prefix { $0 != "@" && $0 != "," }
            return text.lastIndex(of: ":").map { (ip: text[..<$0], port: text[$0...].dropFirst()) }
        }

        /// The slots that a field assigns; nil for a migration or a malformed field.
        private static func range(of field: Substring) -> ClosedRange<Int>? {
            let ends = field.split(separator: "-", omittingEmptySubsequences: false).map { Int($0) ?? -1 }
            guard ends.count <= 2, let first = ends.first, let last = ends.last else { return nil }
            return 0 <= first && first <= last && last < ClusterSlots.count ? first...last : nil
        }
    }

    let members: [Member]

    package init(_ text: String) { members = text.split(whereSeparator: \.isNewline).compactMap(Member.init) }

    /// The node that has answered; nil if the reply is malformed.
    package var myself: Member? { members.first(where: \.isMyself) }

    func owner(ofSlot slot: Int) -> Member? { members.first { $0.owns(slot) } }

    /// The address at which a client most likely reaches `member`: of the same kind as that at which it has reached `myself`.
    func address(of member: Member, like ownAddress: NodeEndpoint.Address) -> NodeEndpoint.Address? {
        myself?.namedAddress == ownAddress ? member.namedAddress : member.ipAddress
    }
}
