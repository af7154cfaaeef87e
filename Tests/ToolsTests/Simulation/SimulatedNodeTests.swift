import RedlockCore
import RedlockNodeModel
import TestSupport
import Testing

/// What time and restarts do to the model. `ScriptStoryTests` and `SimulatedNodeContractTests` compare the rest with a real server.
@Suite(.takesTurns) struct SimulatedNodeTests {
    private let key = LockKey("k")
    private let a = LockToken(high: 0, low: 1)
    private let b = LockToken(high: 0, low: 2)

    private func ms(_ time: Int64) -> Instant { Instant(nanoseconds: time * 1_000_000) }

    @Test("A key expires after its ttl and not before")
    func expiry() {
        var node = SimulatedNode(startedAt: ms(0))
        #expect(node.apply(.setIfAbsent(key, token: a, ttl: 100), at: ms(5)) == .ok)
        #expect(node.apply(.setIfAbsent(key, token: b, ttl: 100), at: ms(105)) == .null)
        #expect(node.apply(.pttl(.lock(key)), at: ms(50)) == .integer(55))
        #expect(node.apply(.setIfAbsent(key, token: b, ttl: 100), at: ms(106)) == .ok)
    }

    @Test("A restart begins a new run, which knows no scripts and whose uptime may be up to a second too much")
    func restart() {
        var node = SimulatedNode(startedAt: ms(0))
        _ = node.apply(.setIfAbsent(key, token: a, ttl: 100), at: ms(1_000))
        node.scripts = ["digest"]
        let memory = node
        node.restart(at: ms(10_990), with: nil)
        #expect(node.apply(.get(.lock(key)), at: ms(10_991)) == .null)
        #expect(node.run == 2 && node.uptime(at: ms(11_010)) == 1)
        node.restart(at: ms(1_050), with: memory)
        #expect(node.apply(.get(.lock(key)), at: ms(1_051)) == .value(.token(a)))
        #expect(node.run == 3 && node.scripts.isEmpty)
    }
}
