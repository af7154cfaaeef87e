package import RedlockNode

/// A model of what one node of a Redis Cluster knows about all of them, and of its replies (`cluster.c`). A pure value.
///
/// The simulator decides when each node learns of a change. `WitnessContractTests` compares the model with a real Cluster.
package struct SimulatedClusterNode: Sendable {
    /// The values of `cluster-preferred-endpoint-type`: what `CLUSTER SLOTS` and `MOVED` tell clients to connect to.
    package enum PreferredEndpoint: String, Sendable, CaseIterable {
        case ip, hostname
        /// Clients are to use the host at which they have asked.
        case unknown = "unknown-endpoint"
    }

    /// One server of the Cluster.
    package struct Member: Sendable {
        let id: String
        var ip: String
        let port: Int
        let busPort: Int
        let hostname: String
        /// An index into the Cluster's shards.
        let shard: Int

        package init(id: String, ip: String, port: Int, busPort: Int, hostname: String, shard: Int) {
            self.id = id
            self.ip = ip
            self.port = port
            self.busPort = busPort
            self.hostname = hostname
            self.shard = shard
        }
    }

    /// A range of hash slots, with the primary that owns it. The shard's other members are its replicas.
    package struct Shard: Sendable {
        let slots: ClosedRange<Int>
        /// An index into the Cluster's members.
        var primary: Int
        var epoch: UInt64

        package init(slots: ClosedRange<Int>, primary: Int, epoch: UInt64) {
            self.slots = slots
            self.primary = primary
            self.epoch = epoch
        }
    }

    private var members: [Member]
    private var shards: [Shard]
    private let myself: Int
    package var preferredEndpoint = PreferredEndpoint.ip
    /// The slot whose keys are migrating to this node, if any.
    package var importedSlot: Int?

    /// The view of the member with the index `myself`.
    package init(of myself: Int, members: [Member], shards: [Shard]) {
        self.myself = myself
        self.members = members
        self.shards = shards
    }

    /// Adopts a member's claim to the slots of its shard, if the claim's epoch is newer.
    package mutating func learn(primary: Int, epoch: UInt64) {
        let shard = members[primary].shard
        guard epoch > shards[shard].epoch else { return }
        shards[shard].primary = primary
        shards[shard].epoch = epoch
    }

    /// Adopts the address from which a member's messages come. A node gets none from itself, so it keeps the own address
    /// that it has in `nodes.conf`, even after it has moved.
    package mutating func learn(ip: String, of member: Int) {
        if member != myself { members[member].ip = ip }
    }

    /// The reply to a `CLUSTER` command, or the redirection of a command whose key is elsewhere; nil for any other command.
    package func reply(to arguments: [[UInt8]]) -> RESPValue? {
        let words = NodeServer.Words(arguments[...])
        switch words.text(0).uppercased() {
        case "CLUSTER": return reply(toSubcommand: words.text(1).uppercased())
        case "GET", "SET", "DEL", "PTTL", "EXISTS": return redirection(of: words.bytes(1))
        case "EVAL", "EVALSHA": return redirection(of: words.bytes(3))
        default: return nil
        }
    }

    private func reply(toSubcommand subcommand: String) -> RESPValue {
        switch subcommand {
        case "NODES": .string(members.indices.map(line(of:)).joined())
        case "SLOTS": .array(shards.sorted { $0.slots.lowerBound < $1.slots.lowerBound }.map(slotsEntry(of:)))
        default: .error("ERR not simulated")
        }
    }

    private func redirection(of key: [UInt8]) -> RESPValue? {
        let slot = ClusterSlots.slot(of: key)
        guard let shard = shards.first(where: { $0.slots.contains(slot) }) else { return .error("CLUSTERDOWN Hash slot not served") }
        guard shard.primary != myself else { return nil }
        let owner = members[shard.primary]
        return .error("MOVED \(slot) \(endpoint(of: owner) ?? ""):\(owner.port)")
    }

    private func endpoint(of member: Member) -> String? {
        switch preferredEndpoint {
        case .ip: member.ip
        case .hostname: member.hostname
        case .unknown: nil
        }
    }

    /// A member's line of `CLUSTER NODES`. A replica shows the epoch of its primary.
    private func line(of index: Int) -> String {
        let member = members[index]
        let shard = shards[member.shard]
        let isPrimary = shard.primary == index
        let address = "\(member.ip):\(member.port)@\(member.busPort),\(member.hostname)"
        let role = isPrimary ? "master -" : "slave \(members[shard.primary].id)"
        let slots = isPrimary ? " \(shard.slots.lowerBound)-\(shard.slots.upperBound)" : ""
        let migration = index == myself ? importedSlot.map { " [\($0)-<-\(members[shards[0].primary].id)]" } : nil
        let flags = index == myself ? "myself," : ""
        return "\(member.id) \(address) \(flags)\(role) 0 0 \(shard.epoch) connected\(slots)\(migration ?? "")\n"
    }

    /// A shard's element of `CLUSTER SLOTS`: its first and last slot, its primary, and its replicas.
    private func slotsEntry(of shard: Shard) -> RESPValue {
        let primary = members[shard.primary]
        let replicas = members.filter { $0.shard == primary.shard && $0.id != primary.id }
        let range: [RESPValue] = [.integer(Int64(shard.slots.lowerBound)), .integer(Int64(shard.slots.upperBound))]
        return .array(range + ([primary] + replicas).map(slotsEntry(of:)))
    }

    /// A member in `CLUSTER SLOTS`: its preferred endpoint, port and ID, and the endpoints that are not preferred.
    private func slotsEntry(of member: Member) -> RESPValue {
        var others: [String] = []
        if preferredEndpoint != .ip { others += ["ip", member.ip] }
        if preferredEndpoint != .hostname { others += ["hostname", member.hostname] }
        let preferred = endpoint(of: member).map(RESPValue.string) ?? .null
        return .array([preferred, .integer(Int64(member.port)), .string(member.id), .array(others.map(RESPValue.string))])
    }
}
