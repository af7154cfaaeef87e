import Redlock
import RedlockTesting

/// What an example of the manual works on, such as a database or a mail server. It has numbered items of work, and fails on demand.
actor Backend {
    struct Refused: Error {}

    /// The errors of a dependency. An example could mistake all but the first for its own cancellation, or its own lock's error.
    enum Failure: CaseIterable {
        case refused, cancellation, otherLockIsTaken, otherLockIsUnreachable, otherLockIsLost

        var error: any Error {
            switch self {
            case .refused: Refused()
            case .cancellation: CancellationError()
            case .otherLockIsTaken: RedlockError(.contended, "a fault of the test", resource: "other")
            case .otherLockIsUnreachable: RedlockError(.unreachable, "a fault of the test", resource: "other")
            case .otherLockIsLost: RedlockError(.lost, "a fault of the test", resource: "other")
            }
        }
    }

    private let fleet: TestFleet
    private let items: Range<Int>
    private let brokenItems: Range<Int>
    private let failure: Failure
    private let latency: Duration
    private let ignoresCancellation: Bool
    private var downUntil = Duration.zero
    private var listFailsUntil = Duration.zero
    /// The items that were sent, in order and with any repetitions.
    private(set) var done: [Int] = []
    /// How often the items were listed.
    private(set) var listings = 0
    private(set) var successes = 0
    private(set) var failures = 0

    /// - Parameter broken: How many items, from the first, always fail.
    init(
        _ fleet: TestFleet, items: Int = 0, broken: Int = 0, failure: Failure = .refused, latency: Duration = .zero,
        ignoresCancellation: Bool = false
    ) {
        self.fleet = fleet
        self.items = 0..<items
        brokenItems = 0..<broken
        self.failure = failure
        self.latency = latency
        self.ignoresCancellation = ignoresCancellation
    }

    /// Makes every `call` and `send` fail at once, from now on for `duration`.
    func goDown(for duration: Duration) { downUntil = fleet.elapsed + duration }

    /// Makes `unsent` fail, from now on for `duration`.
    func refuseListings(for duration: Duration) { listFailsUntil = fleet.elapsed + duration }

    func unsent() throws -> [Int] {
        listings += 1
        if fleet.elapsed < listFailsUntil { try fail() }
        return items.filter { !done.contains($0) }
    }

    func send(_ item: Int) async throws {
        if brokenItems.contains(item) { try fail() }
        try await call()
        done.append(item)
    }

    /// Work that concerns no item.
    func call() async throws {
        if fleet.elapsed < downUntil { try fail() }
        if ignoresCancellation {
            // Like a future of SwiftNIO, another task's value is awaited to its end.
            try await Task { try await fleet.clock.sleep(for: latency) }.value
        } else if latency > .zero {
            try await fleet.clock.sleep(for: latency)
        }
        successes += 1
    }

    private func fail() throws {
        failures += 1
        throw failure.error
    }
}

extension TestFleet {
    /// Freezes two of three nodes, while `duration` passes.
    func haveOutage(for duration: Duration) async {
        for node in 1...2 { await pause(node: node) }
        await advance(by: duration)
        for node in 1...2 { await resume(node: node) }
    }
}
