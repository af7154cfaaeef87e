import Redlock
import RedlockTesting

/// A call that runs beside a test in virtual time, and records how and when it ended.
struct TimedCall: Sendable {
    enum Outcome: Equatable, Sendable {
        case pending, granted, refused
        case failed(RedlockError.Code)
    }

    /// The lease is kept, so that it stays held.
    private let end = Shared<(outcome: Outcome, after: Duration, lease: Lease?)>((.pending, .zero, nil))

    /// - Parameter call: returns nil if it was refused.
    init(in fleet: TestFleet, _ call: @escaping @Sendable () async throws -> Lease?) {
        let stopwatch = Self.stopwatch(fleet.clock)
        Task { [end] in
            do {
                let lease = try await call()
                end.withLock { $0 = (lease == nil ? .refused : .granted, stopwatch(), lease) }
            } catch let error as RedlockError {
                end.withLock { $0 = (.failed(error.code), stopwatch(), nil) }
            }
        }
    }

    var outcome: Outcome { end.withLock { $0.outcome } }
    var duration: Duration { end.withLock { $0.after } }
    var lease: Lease? { end.withLock { $0.lease } }

    private static func stopwatch(_ clock: some Clock<Duration>) -> @Sendable () -> Duration {
        let start = clock.now
        return { start.duration(to: clock.now) }
    }
}

extension [TimedCall] {
    func count(_ outcome: TimedCall.Outcome) -> Int { count { $0.outcome == outcome } }
    var longest: Duration { map(\.duration).max() ?? .zero }
    var shortest: Duration { map(\.duration).min() ?? .zero }
}

extension TestFleet {
    /// A client that has connected, with the library's default timeouts instead of the long ones of `configuration`.
    func connectedClient(_ configure: (inout RedlockConfiguration) -> Void = { _ in }) async throws -> Redlock {
        var configuration = RedlockConfiguration(nodes: urls)
        configure(&configuration)
        let redlock = try Redlock(configuration: configuration)
        await advance(by: .milliseconds(100))
        return redlock
    }
}
