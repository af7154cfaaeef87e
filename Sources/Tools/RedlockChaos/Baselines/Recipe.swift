import CommandOutput
import Redlock
import RedlockNode

/// One way to lock with Redis, exactly as tutorials teach it. The comment of each recipe says where it breaks.
///
/// Tutorials give TTLs in seconds (EXPIRE, EX). These recipes use milliseconds, to keep the runs short.
struct Recipe: Sendable {
    let name: String
    let summary: String
    var deployment = Deployment.one
    /// Whether the recipe's release takes two commands, so that a client can be interrupted between them.
    var releasesInTwoSteps = false
    /// Whether the recipe is this library, whose leases extend themselves and carry fencing tokens.
    var isRedlock = false
    /// The expected verdict for every fault that applies to this recipe.
    let expected: [BaselineFault: BaselineVerdict]
    let connect: @Sendable (_ urls: [String], Conduct) async throws -> RecipeClient
}

extension Recipe {
    /// Creates a single-server recipe from a closure that makes one attempt to acquire. Each client gets its own
    /// connection, and retries after a random backoff.
    init(
        _ name: String, _ summary: String, on deployment: Deployment = .one, releasesInTwoSteps: Bool = false,
        expected: [BaselineFault: BaselineVerdict],
        tryAcquire: @escaping @Sendable (RecipeConnection, _ key: String, _ milliseconds: String) async throws -> Hold?
    ) {
        self.init(
            name: name, summary: summary, deployment: deployment, releasesInTwoSteps: releasesInTwoSteps, expected: expected
        ) { urls, conduct in
            let redis = try await RecipeConnection(to: urls[0], conduct)
            return RecipeClient(
                acquire: { key, ttl, waiting in
                    let deadline = ContinuousClock.now + waiting
                    while true {
                        if let hold = try await tryAcquire(redis, key, "\(ttl.milliseconds)") { return hold }
                        if ContinuousClock.now >= deadline { return nil }
                        try await Task.sleep(for: .milliseconds(.random(in: 1...10)))
                    }
                }, close: { redis.close() })
        }
    }
}

/// A client that locks as its recipe says, over its own connection.
struct RecipeClient: Sendable {
    /// Retries until the client holds the lock. Returns nil if `waiting` passes first.
    let acquire: @Sendable (_ key: String, _ ttl: Duration, _ waiting: Duration) async throws -> Hold?
    /// Closes the client's connections without releasing its locks, which looks like a crash to the servers.
    let close: @Sendable () async -> Void
}

/// A lock that a recipe's client believes it holds.
struct Hold: Sendable {
    /// The fencing token to send with every write, if the recipe provides one.
    var fencingToken: UInt64?
    /// Whether the recipe considers the lock still held. Always true for recipes that do not track validity.
    var isValid: @Sendable () -> Bool = { true }
    let release: @Sendable () async throws -> Void
}

/// Hooks with which a scenario interrupts or freezes a recipe's client.
struct Conduct: Sendable {
    var betweenSteps: @Sendable () async throws -> Void = {}
    /// Whether the client acts as if its process were frozen while it holds the lock, so that the lock is not extended.
    var isFrozen = false
}

/// The servers on which a locking recipe runs.
enum Deployment: Sendable {
    case nothing, one, oneWithReplica, five

    /// The number of primary servers. A replica is not counted.
    var count: Int {
        switch self {
        case .nothing: 0
        case .one, .oneWithReplica: 1
        case .five: 5
        }
    }
}

extension Error {
    /// Whether this error means that too few servers answered in time, so that the client may retry.
    var meansNoAnswer: Bool {
        if let error = self as? RedlockError { return error.code == .unreachable || error.code == .expired }
        return self is NodeFault
    }
}
