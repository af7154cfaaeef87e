import Redlock
import RedlockTesting
import Synchronization
import TestSupport
import Testing

/// Server 3 replaces server 2, while some clients use the old list of nodes and others the new one (C17 and C18).
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct ReplacementTests {
    enum Order: CaseIterable {
        case oldServerRunsOn, newServerWasUpBefore, asDocumented
    }

    /// Whether a client with the new list gets a lock that another one holds on servers 1 and 2.
    private func secondHolderGetsIn(_ order: Order, _ fleet: TestFleet) async throws -> Bool {
        try await withClient(of: fleet, { $0.nodes.removeLast() }) { old in
            let first = try await withClient(of: fleet, { $0.nodes = [$0.nodes[0]] }) { other in
                try await other.withLock("r") { _ in
                    let lease = try await old.acquire("r", ttl: .seconds(60), options: .manual)
                    // Server 0 must refuse the request before the other lock is released.
                    await fleet.settle()
                    return lease
                }
            }
            if order != .oldServerRunsOn { await fleet.kill(node: 3) }
            if order == .asDocumented { try await fleet.restartNow(node: 4) }
            return try await withClient(of: fleet, { $0.nodes.remove(at: 2) }) { new in
                defer { #expect(first.isValid) }
                do {
                    return try await new.acquire("r", ttl: .seconds(10), waiting: .seconds(1), options: .manual).isValid
                } catch RedlockError.contended {
                    return false
                }
            }
        }
    }

    @Test(arguments: Order.allCases) func `only the documented order keeps a second holder out`(order: Order) async throws {
        try await inEachOrder(nodes: 4) { fleet in
            let getsIn = try await secondHolderGetsIn(order, fleet)
            #expect(getsIn == (order != .asDocumented))
        }
    }

    @Test func `clients with the old and the new list take turns while a server is replaced`() async throws {
        try await inEachOrder(nodes: 4) { fleet in
            await fleet.kill(node: 4)
            let turns = Turns()
            // The new server votes within the test.
            try await withClient(of: fleet, { ($0.nodes, $0.maxTTL) = (Array($0.nodes.prefix(3)), .seconds(2)) }) { old in
                try await withClient(
                    of: fleet, { ($0.nodes, $0.maxTTL) = ([0, 1, 3].map { [nodes = $0.nodes] index in nodes[index] }, .seconds(2)) }
                ) { new in
                    try await withThrowingTaskGroup { group in
                        for _ in 0..<3 { group.addTask { try await turns.take(with: old, as: .old, on: fleet.clock) } }
                        try await fleet.advance(until: "turns with the old list") { turns.count(.old) > 20 }
                        await fleet.kill(node: 3)
                        try await fleet.restart(node: 4)
                        for _ in 0..<3 { group.addTask { try await turns.take(with: new, as: .new, on: fleet.clock) } }
                        try await fleet.advance(until: "turns of both") { turns.count(.new) > 20 }
                        // From here on no new client gets a quorum without the new server.
                        await fleet.kill(node: 1)
                        let before = turns.count(.new)
                        try await fleet.advance(until: "turns on the new server's vote") { turns.count(.new) > before + 20 }
                        turns.end()
                        try await group.waitForAll()
                    }
                }
            }
            #expect(turns.overlaps == 0)
        }
    }
}

/// Clients that lock the same resource again and again, and whether two ever held it at the same instant.
private final class Turns: Sendable {
    enum List { case old, new }

    private struct State {
        var counts: [List: Int] = [:]
        var holder: Lease?
        var overlaps = 0
        var isOver = false
    }

    private let state = Mutex(State())

    var overlaps: Int { state.withLock(\.overlaps) }
    func count(_ list: List) -> Int { state.withLock { $0.counts[list, default: 0] } }
    func end() { state.withLock { $0.isOver = true } }

    func take(with redlock: Redlock, as list: List, on clock: any Clock<Duration>) async throws {
        while !state.withLock(\.isOver) {
            guard let lease = try? await redlock.acquire("r", ttl: .seconds(2), waiting: .seconds(1), options: .manual) else { continue }
            state.withLock { state in
                if let other = state.holder, lease.isValid, other.isValid { state.overlaps += 1 }
                state.holder = lease
                state.counts[list, default: 0] += 1
            }
            try await clock.sleep(for: .milliseconds(10))
            state.withLock { if $0.holder === lease { $0.holder = nil } }
            await lease.release()
        }
    }
}
