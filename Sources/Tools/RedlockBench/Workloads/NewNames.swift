import Foundation
import RedisServers
import Redlock
import RedlockCore
import RedlockNode

extension Bench {
    /// W18: what the default `withLock` costs one node if each lock has a new name, as for orders. Reference: the same without fencing.
    func newNames() async throws {
        try await withOneNode { fleet in
            let contestants = try [true, false].map { fencing in
                let redlock = try client(fleet.urls, fencing: fencing)
                return NewNamesContestant(name: fencing ? "fenced" : "unfenced", redlock: redlock, server: fleet[0], meter: meter(fleet))
            }
            let trials = try await trials(of: contestants, seconds: turnSeconds * 3)
            report("concurrency \(NewNamesContestant.tasks)", [.serverCPU, .serverMemory], of: trials[0], to: trials[1], named: "unfenced")
        }
    }
}

/// Tasks that lock a new name of 43 bytes each time, on a server that is empty at the start of each turn.
private struct NewNamesContestant: Contestant {
    static let tasks = 64

    let name: String
    let redlock: Redlock
    let server: RedisServer
    let meter: Meter

    func run(seconds: Double) async throws -> Trial {
        try await server.perform("FLUSHALL")
        let before = try await usedMemory()
        let locks = CycleContestant(name: name, meter: meter, tasks: Self.tasks) { [redlock] _, _, _ in
            try await redlock.withLock("orders/\(UUID())") { _ in BootClock.now() }
        }
        var trial = try await locks.run(seconds: seconds)
        trial.memory = max(try await usedMemory() - before, 0)
        return trial
    }

    private func usedMemory() async throws -> Int {
        ServerInfo(try await server.cli("INFO", "memory"))["used_memory"].flatMap { Int($0) } ?? 0
    }
}
