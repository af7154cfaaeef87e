import Logging
import Redlock
import RedlockCore
import RedlockTesting
import TestSupport
import Testing

extension RecoveryTests {
    struct Ledger {
        var random = Jitter(seed: 1)
        var waitingSince: [Int: Duration] = [:]
        var failures: [(code: RedlockError.Code?, message: String, after: Duration)] = []
        var grants = 0
        var finishedBodies = 0
        var lastGrantAt: Duration?
        /// The longest time between two grants.
        var longestGap = Duration.zero
        /// No work ends before this time.
        var workResumesAt = Duration.zero

        mutating func draw(below limit: Int) -> Int { Int(random.next() % UInt64(limit)) }

        mutating func recordGrant(of call: Int, at now: Duration) {
            waitingSince[call] = nil
            grants += 1
            longestGap = max(longestGap, now - (lastGrantAt ?? now))
            lastGrantAt = now
        }
    }

    /// The clients of one service, whose requests each need the lock.
    struct Service: Sendable {
        let load: Case
        let fleet: TestFleet
        var clients: [Redlock] = []
        /// Kept, because a client remembers what it knows of a semaphore only meanwhile.
        var semaphores: [RedlockSemaphore] = []
        let ledger = Shared(Ledger())
        let log = RecordedLog(from: .warning)

        init(_ load: Case, in fleet: TestFleet) async throws {
            self.load = load
            self.fleet = fleet
            for node in 1...load.nodes { await fleet.delay(node: node, by: load.roundTrip) }
            // `fleet.configuration` has longer timeouts than a service.
            var configuration = RedlockConfiguration(nodes: fleet.urls)
            configuration.waiting = load.waiting
            configuration.failover = load.failsOver ? .zero : nil
            clients = try (0..<load.clients).map { [log] _ in try Redlock(configuration: configuration, logger: log.logger) }
            semaphores = clients.map { $0.semaphore("a", permits: load.kind.mostHolders) }
            await fleet.advance(by: .seconds(1))
        }

        func takeRequests() async throws {
            for call in 0... {
                let request = Task { await serve(call) }
                if let timeout = load.requestTimeout { cancel(request, after: timeout) }
                try await fleet.clock.sleep(for: .seconds(1 / load.callsPerSecond))
            }
        }

        private func cancel(_ request: Task<Void, Never>, after timeout: Duration) {
            Task {
                try await fleet.clock.sleep(for: timeout)
                request.cancel()
            }
        }

        private func serve(_ call: Int) async {
            let (client, hold, variant) = ledger.withLock { ledger in
                ledger.waitingSince[call] = fleet.elapsed
                let hold = load.meanHold * (500 + ledger.draw(below: 1_000)) / 1_000
                return (clients[ledger.draw(below: clients.count)], hold, ledger.draw(below: 6))
            }
            let start = fleet.elapsed
            do {
                try await load.kind.run(on: client, variant: variant) {
                    ledger.withLock { $0.recordGrant(of: call, at: fleet.elapsed) }
                    try await fleet.clock.sleep(for: hold)
                    let stall = ledger.withLock { $0.workResumesAt } - fleet.elapsed
                    if stall > .zero { try await fleet.clock.sleep(for: stall) }
                    ledger.withLock { $0.finishedBodies += 1 }
                }
            } catch {
                ledger.withLock { ledger in
                    ledger.waitingSince[call] = nil
                    ledger.failures.append(((error as? RedlockError)?.code, "\(error)", fleet.elapsed - start))
                }
            }
        }

        func disturb() async throws {
            switch load.disturbance {
            case nil:
                break
            case .workStalls:
                ledger.withLock { $0.workResumesAt = fleet.elapsed + .seconds(3) }
                await fleet.advance(by: .seconds(3))
            case .nodesStall:
                for node in 1...load.nodes { await fleet.pause(node: node) }
                await fleet.advance(by: .seconds(3))
                for node in 1...load.nodes { await fleet.resume(node: node) }
            case .waiterFreezes:
                // The work stalls for just long enough that the victim certainly waits, and holds nothing.
                let victim = try await fleet.connectedClient()
                ledger.withLock { $0.workResumesAt = fleet.elapsed + .seconds(1) }
                await fleet.advance(by: .milliseconds(500))
                Task { try await load.kind.run(on: victim) { Issue.record("the victim did not wait") } }
                await fleet.advance(by: .milliseconds(400))
                await fleet.pause(victim)
            }
        }
    }
}
