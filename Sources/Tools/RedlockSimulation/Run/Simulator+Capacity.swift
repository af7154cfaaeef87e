import DequeModule
import VirtualTime

/// How long a server works on things, in nanoseconds. It does one at a time, so clients delay each other.
struct ServerCosts: Hashable, Sendable {
    var command: Int64
    /// Accepting a connection. The commands of its handshake cost extra.
    var connection: Int64
    /// The true time from which the costs apply.
    var from: Int64
}

/// Servers of limited capacity.
extension Simulator {
    /// Lets a server do `work` after all that has arrived before. The commands in it then keep the server busy.
    func serve(on server: SimulatedServer, _ work: @escaping () -> Void) {
        guard options.costs != nil else { return work() }
        server.backlog.append(work)
        if server.backlog.count == 1 { scheduleNextWork(on: server) }
    }

    /// Keeps a server busy for one of its costs. Like the network, servers are fast once the faults are over.
    func charge(_ cost: KeyPath<ServerCosts, Int64>, to server: SimulatedServer) {
        guard let costs = options.costs, now >= costs.from, !isCalm else { return }
        server.busyUntil = max(server.busyUntil, now) + costs[keyPath: cost]
    }

    private func scheduleNextWork(on server: SimulatedServer) {
        queue.push(at: max(server.busyUntil, now)) {
            let work = server.backlog.removeFirst()
            work()
            if !server.backlog.isEmpty { self.scheduleNextWork(on: server) }
        }
    }
}
