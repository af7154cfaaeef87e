import RedlockCore

/// Watching a server that may evict locks. Other servers get no command from here.
extension NodeClient {
    /// The risk that the server of the latest handshake evicts locks; nil if there is none.
    package var evictionRisk: EvictionRisk? { identity.flatMap(EvictionRisk.init) }

    /// Requests the server's count of evicted keys, unless it never evicts. Nothing waits for the reply.
    package func readEvictionCount() {
        guard evictionRisk != nil else { return }
        link.send(["INFO", "stats"]) { reply in
            guard let server = self.identity, let count = ServerInfo(reply.text ?? "").evictedKeys else { return }
            self.evictions.record(count, of: server, at: self.environment.now())
        }
    }
}
