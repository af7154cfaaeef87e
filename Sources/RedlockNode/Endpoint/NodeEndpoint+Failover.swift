package import RedlockCore

extension NodeEndpoint {
    /// How to find the current primary of a node whose server can change (Protocol.md#nodes-that-fail-over).
    package struct Failover: Sendable {
        package var discovery: Discovery
        /// D: how long a lookup may still lead to a former primary after another has led to the new one (B1). Nil if
        /// the user has stated none, which means zero and needs at least `fewestWitnesses`.
        package var delay: Nanoseconds?

        /// How many Sentinels or Cluster nodes a URL must list for their majority to replace a stated delay.
        package static let fewestWitnesses = 3
        /// The most Sentinels or Cluster nodes that a URL may list. Every lookup connects to all of them.
        package static let mostWitnesses = 16
        package static let longestDelay = Nanoseconds.seconds(3600)

        /// The Sentinels or Cluster nodes that a lookup asks; empty for a single address.
        package var witnesses: [Address] {
            switch discovery {
            case .address: []
            case .sentinel(let hosts, _, _), .cluster(let hosts): hosts
            }
        }

        package init(_ discovery: Discovery, delay: Nanoseconds? = nil) {
            self.discovery = discovery
            self.delay = delay
        }
    }

    /// Who knows the current primary of a node that fails over.
    package enum Discovery: Sendable {
        /// The endpoint's own address leads to the current primary, as with a managed service.
        case address
        /// A majority of these Sentinels names the primary that they monitor under `name`.
        case sentinel([Address], name: String, credentials: Credentials?)
        /// A majority of these Cluster nodes names the owner of the locks' hash slot.
        case cluster([Address])
    }

    /// Whether the node is one hash slot of a Redis Cluster.
    package var isCluster: Bool {
        if case .cluster? = failover?.discovery { true } else { false }
    }
}
