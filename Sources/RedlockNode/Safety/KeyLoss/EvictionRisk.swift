/// The risk that a server evicts locks when its memory is full (C23).
///
/// Every policy but `noeviction` has that risk. The `volatile-` policies evict only keys with a ttl, but every lock has
/// one. All facts come from `INFO`, because hosted servers often forbid `CONFIG`.
package struct EvictionRisk: Hashable, Sendable {
    /// The server's `maxmemory-policy`, safe to show; `unknown` if it does not say.
    package let policy: String
    /// Whether the server had evicted any key when it was last examined, so that its memory has been full before.
    package let hasEvicted: Bool

    /// Returns nil if `server` never evicts: its policy forbids that, or it has no memory limit. A server that hides
    /// its policy or its limit may evict.
    package init?(of server: ServerIdentity) {
        self.init(policy: server.maxmemoryPolicy, limit: server.maxmemory, hasEvicted: (server.evictedKeys ?? 0) > 0)
    }

    init?(policy: String?, limit: Int64?, hasEvicted: Bool = false) {
        guard policy != "noeviction", limit != 0 else { return nil }
        self.policy = NodeFault.safe(policy ?? "unknown")
        self.hasEvicted = hasEvicted
    }
}

extension ServerIdentity {
    /// Whether the server has evicted keys, and its policy lets it evict keys that never expire.
    var mayHaveEvictedAnyKey: Bool { EvictionRisk(of: self).map { $0.hasEvicted && !$0.policy.hasPrefix("volatile-") } ?? false }
}

extension ServerInfo {
    /// How many keys the server has evicted since it started or its statistics were reset; nil if it does not say.
    var evictedKeys: Int64? { count("evicted_keys") }
    var maxmemoryPolicy: String? { self["maxmemory_policy"].flatMap { $0.isEmpty ? nil : $0 } }
}
