/// The outcome of a locking recipe under a fault. The cases are ordered from best to worst.
enum BaselineVerdict: String, Sendable, CaseIterable, Encodable {
    case held, unavailable, deadlocked, oversold, stole

    func reason(_ seen: [Observation]) -> String {
        let sales = "\(seen.reduce(0) { $0 + $1.sold }) sold of \(seen.reduce(0) { $0 + $1.tickets })"
        return switch self {
        case .held: "\(sales), by one holder at a time" + (seen.contains { $0.staleWrites > 0 } ? "; a stale write was rejected" : "")
        case .unavailable: "the only server is gone: nobody can lock or give back"
        case .deadlocked: "the key has no ttl, and its owner is dead: nobody gets it, ever"
        case .oversold: "\(sales), by several simultaneously"
        case .stole: "a late release deleted the next one's lock"
        }
    }
}

/// What the harness observed in one run of a baseline scenario.
struct Observation: Hashable, Sendable {
    var tickets = 1, sold = 0
    /// The number of writes that the ticket office rejected because of a stale fencing token.
    var staleWrites = 0
    /// Whether a second client eventually acquired the lock.
    var nextGotIn = false
    /// Whether the second client acquired the lock before the first had released it.
    var nextGotInEarly = false
    /// Whether the second client lost its lock when the first released its own.
    var nextLostItsLock = false
    /// Whether the lock's key remains without a TTL after its holder died.
    var neverExpires = false
    /// Whether a client failed to acquire or release because too few servers answered.
    var unreachable = false

    /// The verdict that this observation supports, or nil if the observation is inconclusive.
    var verdict: BaselineVerdict? {
        if nextLostItsLock { return .stole }
        if sold > tickets { return .oversold }
        if neverExpires && !nextGotIn { return .deadlocked }
        if unreachable && !nextGotIn { return .unavailable }
        return nextGotIn && sold == tickets ? .held : nil
    }
}
