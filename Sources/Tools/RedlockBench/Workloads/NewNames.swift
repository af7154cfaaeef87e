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

    /// W19: whether the memory of the server and of the client stays flat. Any call that fails ends the run.
    func sustainedNewNames() async throws {
        try await withOneNode { fleet in
            try await fleet[0].perform("CONFIG", "SET", "maxmemory", "256mb")
            let redlock = try client(fleet.urls, fencing: true)
            try await sustain("locks", minutes: 10, on: fleet) { _, _, _ in
                try await redlock.withLock("orders/\(UUID())") { _ in BootClock.now() }
            }
            try await sustain("pairs of locks", minutes: 2, on: fleet) { _, _, _ in
                try await redlock.withLock(["orders/\(UUID())", "orders/\(UUID())"]) { _ in BootClock.now() }
            }
            try await sustain("permits", minutes: 2, on: fleet) { _, _, _ in
                try await redlock.semaphore("orders/\(UUID())", permits: 3).withPermit { _ in BootClock.now() }
            }
        }
    }

    /// Runs `cycle` without a break, and reads the memory after each turn. The report's range shows any growth.
    private func sustain(_ kind: String, minutes: Int, on fleet: RedisFleet, _ cycle: @escaping CycleContestant.Cycle) async throws {
        let contestant = CycleContestant(name: kind, meter: meter(fleet), tasks: NewNamesContestant.tasks, cycle: cycle)
        let turns = isQuick ? 3 : minutes * 6
        var server: [Trial] = []
        var client: [Trial] = []
        for turn in 1...turns {
            show("\(kind): turn \(turn) of \(turns)")
            var trial = try await contestant.run(seconds: isQuick ? turnSeconds : 10)
            // The samples would be the client's growth.
            trial.samples = []
            trial.memory = try await fleet[0].usedMemory()
            server.append(trial)
            client.append(Trial(memory: ProcessStatistics.residentBytes()))
        }
        report(kind, [.rate, .serverCPU, Metric("server's memory", .mebibytes, Metric.memoryBeyondHealthy.value)], of: server)
        report(kind, [Metric("client's memory", .mebibytes, Metric.memoryBeyondHealthy.value)], of: client)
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
        let before = try await server.usedMemory()
        let locks = CycleContestant(name: name, meter: meter, tasks: Self.tasks) { [redlock] _, _, _ in
            try await redlock.withLock("orders/\(UUID())") { _ in BootClock.now() }
        }
        var trial = try await locks.run(seconds: seconds)
        trial.memory = max(try await server.usedMemory() - before, 0)
        return trial
    }
}

extension RedisServer {
    fileprivate func usedMemory() async throws -> Int {
        ServerInfo(try await cli("INFO", "memory"))["used_memory"].flatMap { Int($0) } ?? 0
    }
}
