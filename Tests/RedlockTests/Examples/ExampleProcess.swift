#if Services || ServiceLifecycle
import Logging
import Redlock
import RedlockTesting
import ServiceLifecycle
import TestSupport
import Testing

/// A process whose `ServiceGroup` has a client, and an example of the manual as its only other service.
final class ExampleProcess: Sendable {
    private struct Example: Service {
        let body: @Sendable () async throws -> Void

        func run() async throws { try await body() }
    }

    private let fleet: TestFleet
    private let group: ServiceGroup
    private let task: Task<Void, any Error>
    private let hasEnded = Shared(false)

    /// Starts the process.
    ///
    /// - Parameter log: Gets the lines of the client.
    init(_ fleet: TestFleet, log: RecordedLog = RecordedLog(), _ example: @escaping @Sendable (Redlock) async throws -> Void) throws {
        let redlock = try Redlock(configuration: fleet.configuration, logger: log.logger)
        let service = Example { try await example(redlock) }
        let group = ServiceGroup(services: [redlock, service], gracefulShutdownSignals: [], logger: RecordedLog().logger)
        self.fleet = fleet
        self.group = group
        task = Task { [hasEnded] in
            defer { hasEnded.withLock { $0 = true } }
            try await group.run()
        }
    }

    /// Shuts the process down gracefully. It must have run until now, and must end within `limit`.
    ///
    /// - Throws: The error of the example.
    func shutDown(within limit: Duration = .seconds(2), sourceLocation: SourceLocation = #_sourceLocation) async throws {
        #expect(!hasEnded.withLock { $0 }, "the process has ended by itself", sourceLocation: sourceLocation)
        await group.triggerGracefulShutdown()
        try await awaitEnd(within: limit)
    }

    /// Cancels the services, as their group does when one of them has failed.
    ///
    /// - Throws: The error of the example, unless that is a `CancellationError`.
    func cancel(within limit: Duration = .seconds(2)) async throws {
        task.cancel()
        do { try await awaitEnd(within: limit) } catch is CancellationError {}
    }

    private func awaitEnd(within limit: Duration) async throws {
        defer { task.cancel() }
        try await fleet.advance(until: "the process has ended", within: limit) { hasEnded.withLock { $0 } }
        try await task.value
    }
}
#endif
