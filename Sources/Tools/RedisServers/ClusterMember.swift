/// One line of `CLUSTER NODES`: a server of a Cluster, as some server sees it.
struct ClusterMember: Hashable, Sendable {
    /// Identifies the server. Its port cannot: since Redis 7.2, a Unix socket is told only the port without TLS, which may be 0.
    let id: String
    /// The ID of the server's primary, or nil if the server is a primary.
    let primaryID: String?
    private let slots: [ClosedRange<Int>]

    /// Parses `id ip:port@bus flags primary ping pong epoch link slots…`. Returns nil during the server's handshake.
    init?(_ line: Substring) {
        let fields = line.split(separator: " ")
        let firstSlotField = 8
        guard fields.count >= firstSlotField, !fields[2].split(separator: ",").contains("handshake") else { return nil }
        id = String(fields[0])
        primaryID = fields[3] == "-" ? nil : String(fields[3])
        // A field in brackets describes a migration.
        slots = fields.dropFirst(firstSlotField).filter { !$0.hasPrefix("[") }.compactMap { field in
            let bounds = field.split(separator: "-").compactMap { Int($0) }
            guard let first = bounds.first, let last = bounds.last else { return nil }
            return first...last
        }
    }

    func owns(_ slot: Int) -> Bool { slots.contains { $0.contains(slot) } }
}

extension RedisServer {
    /// Sends a `CLUSTER` subcommand, and throws unless the reply is `OK`.
    func cluster(_ arguments: String...) async throws {
        try await perform(["CLUSTER"] + arguments)
    }

    func clusterID() async throws -> String { try await cli("CLUSTER", "MYID") }

    /// The Cluster as this server sees it. A paused server times out after a second.
    func clusterMembers() async throws -> [ClusterMember] {
        try await command(["CLUSTER", "NODES"], seconds: 1).split(whereSeparator: \.isNewline).compactMap(ClusterMember.init)
    }
}
