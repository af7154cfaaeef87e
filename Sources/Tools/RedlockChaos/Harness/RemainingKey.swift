import CommandOutput
import RedisServers
import RedlockCore

/// A lock or a permit that a node stores.
struct RemainingKey: Sendable {
    /// The node, counted from 1.
    let node: Int
    /// The beginning of the token, as a number.
    let token: UInt64

    /// Lists the clients' keys, given the primary and the key prefix of each node. Throws unless every node answers.
    static func all(on nodes: [(server: RedisServer, prefix: String)]) async throws -> [RemainingKey] {
        var found: [RemainingKey] = []
        for (index, (server, prefix)) in nodes.enumerated() {
            let names = try await server.cli("KEYS", "\(prefix)*").split(separator: "\n")
            // A job's record and cooldown stay on purpose, as does the marker that shows flushes.
            for name in names where !name.contains(ClientPlan.jobPrefix) && !LockKey.isReserved(Array(name.utf8)) {
                guard name.hasPrefix(prefix) else { throw ToolFailure("node \(index + 1) responded to KEYS with \(name)") }
                let token = try await server.cli("GET", String(name))
                if token.isEmpty { continue }
                found.append(RemainingKey(node: index + 1, token: token.utf8.prefix(7).reduce(0) { $0 << 8 | UInt64($1) }))
            }
        }
        return found
    }
}
