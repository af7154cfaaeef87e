import RedisServers
import Redlock
import RedlockCore
import RedlockNode
import Synchronization

/// The contestant for this library on one busy lock: separate clients that call the default `withLock` in a loop.
///
/// Each turn has new clients, because the health checks of a thousand idle ones would slow down a peer's turn.
struct BusyLockContestant: Contestant {
    let name = "withLock"
    let clientCount: Int
    let configuration: RedlockConfiguration

    func run(seconds: Double) async throws -> Trial {
        let clients = try (0..<clientCount).map { _ in try Bench.unmanagedClient(configuration) }
        func shutdown() async {
            for client in clients { await client.shutdown() }
        }
        return try await ending(with: shutdown) {
            for client in clients { try await client.acquire("bench/connecting").release() }
            let lock = BusyLock(clientCount: clientCount) { client, body in
                try await clients[client].withLock("bench/busy") { _ in try await body() }
            }
            // A client makes its connections for handovers only when it first waits, so a larger crowd settles later.
            let leadIn = Duration.seconds(1) + .milliseconds(10 * clientCount)
            return try await lock.contend(seconds: seconds, after: leadIn)
        }
    }
}

/// Lets clients contend for one lock, and counts their failed calls and their overlapping holds.
final class BusyLock: Sendable {
    /// Runs `body` while the client with this index holds the lock.
    typealias Call = @Sendable (_ client: Int, _ body: @escaping @Sendable () async throws -> Instant) async throws -> Instant

    private let clientCount: Int
    private let holdTime: Duration
    private let call: Call
    private let holders = Atomic(0)
    private let failures = Atomic(0)
    /// The holds that began during another, at any time: an overlap outside a turn is just as wrong.
    private let overlaps = Atomic(0)

    init(clientCount: Int, hold: Duration = Bench.hold, call: @escaping Call) {
        self.clientCount = clientCount
        self.holdTime = hold
        self.call = call
    }

    /// Measures one turn. Calls that outlast it count as waits, but not as cycles, because contention fades by then.
    ///
    /// - Parameter leadIn: how long the clients contend before the turn, which leaves out the burst of their first calls.
    func contend(seconds: Double, after leadIn: Duration = .zero) async throws -> Trial {
        let start = BootClock.now() + Nanoseconds(leadIn)
        let deadline = start + Nanoseconds(.seconds(seconds))
        let meter = Meter(servers: [], countsAllocations: false)
        let loop = CycleContestant(name: "busy lock", meter: meter, tasks: clientCount) { client, _, _ in
            await self.takeTurn(client, retryingUntil: deadline)
        }
        var trial = try await loop.run(from: start, until: deadline)
        trial.cycles = trial.holds.reduce(0, +)
        trial.seconds = seconds
        trial.failures = failures.exchange(0, ordering: .relaxed)
        trial.overlaps = overlaps.load(ordering: .relaxed)
        return trial
    }

    /// Returns the time at which the client's wait ended: with the lock, or with a failure after the deadline.
    private func takeTurn(_ client: Int, retryingUntil deadline: Instant) async -> Instant {
        repeat {
            do {
                return try await call(client) { try await self.hold() }
            } catch {
                failures.add(1, ordering: .relaxed)
            }
        } while BootClock.now() < deadline
        return BootClock.now()
    }

    private func hold() async throws -> Instant {
        let held = BootClock.now()
        let others = holders.add(1, ordering: .sequentiallyConsistent).oldValue
        defer { holders.subtract(1, ordering: .sequentiallyConsistent) }
        if others > 0 { overlaps.add(1, ordering: .relaxed) }
        try await Task.sleep(for: holdTime)
        return held
    }
}
