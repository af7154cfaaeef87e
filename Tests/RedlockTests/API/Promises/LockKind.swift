import Redlock

/// The columns of the table in `PromiseTests`: each way to run a body under a lease.
enum LockKind: CaseIterable, Sendable {
    case lock, shared, set, permit, leader, job

    typealias Body = @Sendable (Lease) async throws -> Void

    /// The kinds whose call runs its body once, and has a limit for its wait.
    static let limited = allCases.filter { !$0.isEndless }

    /// Whether the call waits without a limit, and goes on after its body has ended.
    var isEndless: Bool { self == .leader || self == .job }

    /// The lock that a rival takes to make the call wait. A set has its other lock meanwhile.
    var contestedLock: String { self == .permit ? "z#0" : "z" }

    var locks: [String] { self == .set ? ["y", contestedLock] : [contestedLock] }

    func run(on redlock: Redlock, ttl: Duration, waiting: Duration, options: LeaseOptions, _ body: @escaping Body) async throws {
        switch self {
        case .lock: try await redlock.withLock("z", ttl: ttl, waiting: waiting, options: options, body)
        case .shared: try await redlock.withLock("z", .shared, ttl: ttl, waiting: waiting, options: options, body)
        case .set: try await redlock.withLock(locks, ttl: ttl, waiting: waiting, options: options, body)
        case .permit:
            try await redlock.semaphore("z", permits: 1).withPermit(ttl: ttl, waiting: waiting, options: options) {
                try await body($0.lease)
            }
        case .leader: try await redlock.lead("z", ttl: ttl, options: options) { try await body($0.lease) }
        case .job: try await redlock.every(.seconds(60), "z", ttl: ttl, options: options) { try await body($0.lease) }
        }
    }

    /// Makes the call that does not wait for a holder, which only the `limited` kinds have.
    func runIfAvailable(on redlock: Redlock, _ body: @escaping @Sendable () async throws -> Int) async throws -> Int? {
        switch self {
        case .lock: try await redlock.withLockIfAvailable("z") { try await body() }
        case .shared: try await redlock.withLockIfAvailable("z", .shared) { try await body() }
        case .set: try await redlock.withLockIfAvailable(locks) { try await body() }
        case .permit: try await redlock.semaphore("z", permits: 1).withPermitIfAvailable { try await body() }
        case .leader, .job: preconditionFailure("\(self) always waits")
        }
    }
}
