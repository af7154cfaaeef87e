import CommandOutput
import Logging
import RedisServers
import Redlock
import RedlockCore
import RedlockHistory
import RedlockNode
import Synchronization

/// The workload of `redlock-chaos crowd --stall`: clients that hold one lock for a millisecond, again and again.
final class StalledCrowd: Sendable {
    private let fleet: RedisFleet
    private let transports: [CountingTransport]
    private let clients: [Redlock]
    private let grants = Mutex<[Instant]>([])
    /// The number of failed calls for each error code.
    private let failures = Mutex<[String: Int]>([:])
    /// How many clients have finished two calls. They have waited by then, and so have made all their connections.
    private let settledClients = Atomic(0)

    init(clients count: Int, on fleet: RedisFleet, waiting: Duration) throws {
        var configuration = RedlockConfiguration(nodes: fleet.urls)
        configuration.waiting = waiting
        self.fleet = fleet
        transports = (0..<count).map { _ in CountingTransport() }
        clients = try transports.map { try Redlock(configuration, logger: .silent, on: nil, in: $0.environment) }
    }

    /// Runs the clients through one stall of all servers, and shuts them down.
    func measure(stall: Duration, _ progress: ProgressLine) async throws -> StallResult {
        let result = try await withThrowingTaskGroup(of: Void.self) { group in
            for client in clients { group.addTask { await self.takeTurns(with: client) } }
            defer { group.cancelAll() }
            try await waitUntilSettled(progress)
            return try await observe(stall: stall, progress)
        }
        await concurrently(clients) { await $0.shutdown() }
        return result
    }

    private func takeTurns(with client: Redlock) async {
        var calls = 0
        while !Task.isCancelled {
            do {
                try await client.withLock("lock") { _ in
                    self.grants.withLock { $0.append(BootClock.now()) }
                    try await Task.sleep(for: .milliseconds(1))
                }
            } catch {
                let code = (error as? RedlockError)?.code ?? .cancelled
                failures.withLock { $0["\(code)", default: 0] += 1 }
            }
            calls += 1
            if calls == 2 { settledClients.add(1, ordering: .relaxed) }
        }
    }

    private func waitUntilSettled(_ progress: ProgressLine) async throws {
        while case let settled = settledClients.load(ordering: .relaxed), settled < clients.count {
            progress.show("\(settled) of \(clients.count) clients take turns")
            try await Task.sleep(for: .milliseconds(250))
        }
    }

    private func observe(stall: Duration, _ progress: ProgressLine) async throws -> StallResult {
        progress.show("measuring the rate before the stall")
        try await Task.sleep(for: StallRecovery.window.duration)
        for transport in transports { transport.reset() }
        let start = BootClock.now()
        try await concurrently(fleet.servers) { try await $0.perform("CLIENT", "PAUSE", "\(Nanoseconds(stall).wholeMilliseconds)") }
        progress.show("measuring the recovery")
        try await Task.sleep(for: stall + StallRecovery.limit.duration)
        return StallResult(
            clients: clients.count, grants: grants.withLock { $0 }, stall: start...start + Nanoseconds(stall),
            connections: transports.flatMap(\.counts), lostLeases: clients.reduce(0) { $0 + Int($1.statistics.lost) },
            failures: failures.withLock { $0 })
    }
}
