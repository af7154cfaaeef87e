import Redlock
import RedlockTesting

/// A call of any `LockKind` that runs beside a test. Its body works until the test ends it, or it is cancelled.
struct ObservedCall: Sendable {
    /// What the body throws, as a library does that reports its cancellation with an error of its own.
    struct BodyError: Error {}

    struct Events {
        /// The lease of the first body, and when that began.
        var grant: (lease: Lease, at: Duration)?
        /// When the first body was cancelled, and for how long its lease was still valid.
        var stop: (at: Duration, validity: Duration)?
        var end: (error: (any Error)?, at: Duration)?
    }

    let task: Task<Void, Never>
    private let recorded = Shared(Events())
    private let ending: AsyncThrowingStream<Void, any Error>.Continuation

    /// - Parameters:
    ///   - drain: how long the body goes on after its cancellation, and then returns; nil if it throws at once.
    ///   - call: makes the call with the body that it is given.
    init(in fleet: TestFleet, drain: Duration?, _ call: @escaping @Sendable (@escaping LockKind.Body) async throws -> Void) {
        let (work, ending) = AsyncThrowingStream.makeStream(of: Void.self)
        self.ending = ending
        let body: LockKind.Body = { [recorded] lease in
            // Later terms and runs leave the lock to the test.
            guard recorded.withLock({ $0.grant == nil }) else { return }
            recorded.withLock { $0.grant = (lease, fleet.elapsed) }
            for try await _ in work {}
            guard Task.isCancelled else { return }
            recorded.withLock { $0.stop = (fleet.elapsed, lease.remainingValidity) }
            guard let drain else { throw BodyError() }
            try await Task { try await fleet.clock.sleep(for: drain) }.value
        }
        task = Task { [recorded] in
            do {
                try await call(body)
                recorded.withLock { $0.end = (nil, fleet.elapsed) }
            } catch {
                recorded.withLock { $0.end = (error, fleet.elapsed) }
            }
        }
    }

    var events: Events { recorded.withLock { $0 } }
    var hasBegun: Bool { events.grant != nil }
    var hasEnded: Bool { events.end != nil }
    var hasReturned: Bool { hasEnded && events.end?.error == nil }
    var error: RedlockError? { events.end?.error as? RedlockError }

    func endBody(throwing error: BodyError? = nil) { ending.finish(throwing: error) }
}
