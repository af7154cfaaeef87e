import RedlockCore
import RedlockHistory
import VirtualTime

// Runs in which a crowd takes turns at one lock, and all servers stall once. A few dozen clients on very slow servers
// stand in for a thousand on real ones: what matters is the share of a server's time that they need together.

extension SimulationOptions {
    /// When the servers stall. The clients have all been at work for `StallRecovery.window` by then.
    fileprivate static let stallAt: Int64 = 16_000_000_000

    /// A crowd with the library's default timeouts and ttl.
    static func crowd(drawing random: inout PRNG) -> SimulationOptions {
        var options = SimulationOptions()
        options.workload = .crowd
        options.processes = 30
        options.maxTTL = 30_000_000_000
        options.shortestTTL = options.maxTTL
        options.extendsByHand = 0
        options.overstays = 0
        options.hostile = stallAt + 2_000_000_000 + StallRecovery.limit.count
        let clients = Int64(options.processes)
        // The costs begin once the crowd has connected, so that the rate before the stall is a steady one.
        options.costs = ServerCosts(
            command: random.between(20_000_000, 40_000_000) / clients, connection: random.between(3_000_000_000, 4_000_000_000) / clients,
            from: 9_000_000_000)
        return options
    }
}

extension Fault {
    /// Freezes all servers together for about a second.
    static func stall(_ options: SimulationOptions, drawing random: inout PRNG) -> [Fault] {
        let length = random.between(900_000_000, 1_100_000_000)
        return (0..<options.nodes).map { Fault(kind: .freeze, at: SimulationOptions.stallAt, lasts: length, process: 0, node: $0) }
    }
}

extension Simulator {
    /// Tells the checkers when the stall begins and ends.
    func recordStall() {
        guard let stall = faults.first(where: { $0.kind == .freeze }) else { return }
        queue.push(at: stall.at) { self.record(.stallBegins) }
        queue.push(at: stall.at + stall.lasts) { self.record(.stallEnds) }
    }
}
