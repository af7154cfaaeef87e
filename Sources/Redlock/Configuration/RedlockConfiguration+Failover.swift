import RedlockCore
package import RedlockNode

extension RedlockConfiguration {
    /// The key prefix for a Cluster if the user has set none. Its hash tag puts all keys of all locks into one slot.
    package static let defaultClusterPrefix = "{redlock}"

    /// Copies the `failover` delay to the nodes that need one, and chooses the key prefix for a Redis Cluster. Throws
    /// if a node that fails over lacks what it requires, such as scripts or the restart quarantine.
    package mutating func applyFailover(to endpoints: inout [NodeEndpoint]) throws(RedlockError) {
        let delay = failover.map { Nanoseconds($0) }
        if let delay, !(Nanoseconds.zero...NodeEndpoint.Failover.longestDelay).contains(delay) {
            throw RedlockError(.invalidConfiguration, "failover is \(delay); it must be 0 s to 1 h")
        }
        for index in endpoints.indices {
            let own = endpoints[index].failover
            if let delay, own?.delay == nil, own?.hasEnoughWitnesses != true {
                endpoints[index].failover = NodeEndpoint.Failover(own?.discovery ?? .address, delay: delay)
            }
            if let fault = endpoints[index].failover?.missingLimit {
                throw RedlockError(.invalidConfiguration, "node \(index + 1) \(fault)")
            }
        }
        guard endpoints.contains(where: { $0.failover != nil }) else { return }
        guard usesScripts else {
            throw RedlockError(.invalidConfiguration, "a node that fails over needs scripts, but usesScripts is false; turn them on")
        }
        guard quarantinesRestartedNodes else {
            throw RedlockError(
                .invalidConfiguration,
                "a node that fails over can lose locks however it saves them, so it needs the quarantine; turn it on. "
                    + "To lock on new servers at once, as in CI, run `redlock admit --yes` after starting them"
            )
        }
        try requireHashTag(for: endpoints)
    }

    /// Makes sure that the key prefix has a hash tag if a node is a Cluster, because a script can use only keys of one slot.
    private mutating func requireHashTag(for endpoints: [NodeEndpoint]) throws(RedlockError) {
        guard endpoints.contains(where: \.isCluster), ClusterSlots.hashTag(in: keyPrefix.utf8) == nil else { return }
        // With other nodes in the list, a default would silently rename the keys that clients without the Cluster lock on them.
        guard keyPrefix.isEmpty, endpoints.allSatisfy(\.isCluster) else {
            throw RedlockError(
                .invalidConfiguration,
                "a Cluster needs a hash tag in keyPrefix, so that a lock's keys share a slot; use a prefix such as "
                    + "\(Self.defaultClusterPrefix) in all clients")
        }
        keyPrefix = Self.defaultClusterPrefix
    }
}
