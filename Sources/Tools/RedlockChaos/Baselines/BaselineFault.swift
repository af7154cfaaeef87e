/// A failure scenario that `redlock-chaos baseline` applies to each locking recipe. Each is one column of the matrix.
enum BaselineFault: String, Sendable, CaseIterable, Encodable {
    case clientDies = "client-dies-half-way"
    case outlives = "work-longer-than-ttl"
    case buyers = "50-buyers-10-tickets"
    case instanceDies = "instance-dies"
    case failsOver = "instance-fails-over"
    case twoDie = "two-of-five-die"

    var title: String {
        switch self {
        case .clientDies: "CLIENT DIES"
        case .outlives: "OUTLIVES TTL"
        case .buyers: "50 BUYERS"
        case .instanceDies: "SERVER DIES"
        case .failsOver: "FAILS OVER"
        case .twoDie: "TWO DIE"
        }
    }

    /// Returns the reason why this fault does not apply to a deployment, or nil if it applies.
    func isMeaningless(to deployment: Deployment) -> String? {
        switch (self, deployment) {
        case (.buyers, _): nil
        case (_, .nothing): "there is no lock to break"
        case (.failsOver, .one): "one instance: there is nothing to fail over to"
        case (.twoDie, .one), (.twoDie, .oneWithReplica): "there are no five instances"
        default: nil
        }
    }

    /// Starts servers for the recipe and injects this fault, as often as is needed to observe every possible outcome.
    func strike(_ recipe: Recipe) async throws -> [Observation] {
        try await Stage.with(recipe, failover: self == .failsOver) { stage in
            switch self {
            case .clientDies: [try await stage.letClientDie()]
            case .outlives: try await stage.letWorkOutliveTTL()
            case .buyers: [try await stage.sellTickets()]
            case .instanceDies: [try await stage.letServerDie()].compactMap(\.self)
            case .failsOver: [try await stage.letServerFailOver()].compactMap(\.self)
            case .twoDie: [try await stage.handOver { await stage.kill(2) }].compactMap(\.self)
            }
        }
    }
}
