import Redlock
import RedlockTesting
import TestSupport
import Testing

/// The seed of the run that is under way in `inEachOrder`.
enum Seed {
    @TaskLocal static var current: Int?

    /// The order in which tasks become ready, and four shuffled ones.
    static let usual = 0..<5

    struct Failure: Error {
        let seed: Int
        let error: any Error
    }
}

extension Trait where Self == IssueHandlingTrait {
    /// Adds the seed to each issue that is recorded inside `inEachOrder`.
    static var namesSeed: Self {
        .compactMapIssues { issue in
            var issue = issue
            if let seed = Seed.current { issue.comments.append("with seed \(seed)") }
            return issue
        }
    }
}

/// Runs `body` once for each seed, in virtual time that skips ahead whenever all tasks wait. Plain tests try only the first seed.
///
/// - Parameter realTimeLimit: after how long a run whose clock does not move counts as stuck.
func inEachOrder(
    nodes: Int = 3, seeds: Range<Int> = Seed.usual, realTimeLimit: Duration = .seconds(30),
    _ body: @escaping @Sendable (TestFleet) async throws -> Void
) async throws {
    for seed in LongChecks.cases(seeds) {
        do {
            try await Seed.$current.withValue(seed) {
                try await TestFleet.inVirtualTime(nodes: nodes, skipsIdleTime: true, seed: seed, waiting: realTimeLimit, body)
            }
        } catch {
            throw Seed.Failure(seed: seed, error: error)
        }
    }
}

/// Runs `body` as `inEachOrder` does, with a client that is shut down afterwards.
func withVirtualClient(
    nodes: Int = 3, seeds: Range<Int> = Seed.usual, realTimeLimit: Duration = .seconds(30),
    _ configure: @escaping @Sendable (inout RedlockConfiguration) -> Void = { _ in },
    _ body: @escaping @Sendable (TestFleet, Redlock) async throws -> Void
) async throws {
    try await inEachOrder(nodes: nodes, seeds: seeds, realTimeLimit: realTimeLimit) { fleet in
        try await withClient(of: fleet, configure) { try await body(fleet, $0) }
    }
}

/// Runs `body` as `inEachOrder` does, with two clients that are shut down afterwards.
func withTwoVirtualClients(
    seeds: Range<Int> = Seed.usual, _ body: @escaping @Sendable (TestFleet, _ one: Redlock, _ other: Redlock) async throws -> Void
) async throws {
    try await withVirtualClient(seeds: seeds) { fleet, one in
        try await withClient(of: fleet) { other in try await body(fleet, one, other) }
    }
}

extension TestFleet {
    /// Moves the clock in small steps until `condition` is true.
    ///
    /// - Throws: `TimedOut` after `limit` of virtual time.
    func advance(
        until what: String, within limit: Duration = .seconds(30), file: StaticString = #fileID, line: UInt = #line,
        _ condition: () async throws -> Bool
    ) async throws {
        let deadline = elapsed + limit
        while try await !condition() {
            guard elapsed < deadline else { throw TimedOut(what: "\(what), at \(file):\(line)") }
            await advance(by: .milliseconds(10))
        }
    }

    /// Lets everything happen that needs no time, such as the start of a task and its first request.
    func settle() async { await advance(by: .zero) }

    /// When the lease ends, on the scale of `elapsed`.
    func end(of lease: Lease) -> Duration { elapsed + lease.remainingValidity }
}
