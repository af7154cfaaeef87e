import Redlock
import ServiceLifecycle

/// Reminds customers of unpaid orders once a minute. Only one of the shop's processes sends each round.
struct Reminders: Service {
    let redlock: Redlock
    let send: @Sendable () async throws -> Void

    func run() async throws {
        // A long TTL lets a run keep its lock during a failover.
        try await redlock.every(.seconds(60), "reminders", ttl: .seconds(60)) { try await send() }
    }
}
