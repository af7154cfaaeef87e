import CommandOutput
import FaultyLinks
import RedisServers
import RedlockSimulation

/// Three real servers that replicate each other through faulty links, and carry out the moves of an `OperatorRound`.
final class OperatedServers {
    let fleet: RedisFleet
    /// The links from each server, as a replica, to each other one.
    private let proxy: FaultProxy
    /// The servers whose writes the operator has paused.
    private(set) var paused: Set<Int> = []

    /// Starts the servers, with a way of synchronizing that `random` decides.
    init(program: String, drawing random: inout PRNG) async throws {
        let settings = [
            "repl-backlog-size \(random.pick(["16kb", "16kb", "1mb"]))",
            "repl-diskless-sync \(random.pick(["yes", "no"]))",
            "repl-diskless-load \(random.pick(["disabled", "swapdb"]))",
            "repl-ping-replica-period \(random.pick([1, 3_600]))",
            // A server notices the end of a snapshot, and a timeout, only in its periodic task.
            "hz 100",
        ]
        fleet = try await RedisFleet.start(OperatorRound.servers.count, RedisServer.Options(extra: settings, program: program))
        proxy = try await FaultProxy(clients: fleet.servers.count, nodePorts: fleet.servers.map(\.port))
    }

    func stop() async {
        await proxy.stop()
        await fleet.stop()
    }

    /// Undoes all faults, and waits until the other servers replicate `primary`.
    func repair(around primary: Int) async throws {
        await proxy.heal()
        let isRepaired = try await eventually(within: .seconds(60), every: .milliseconds(25)) {
            var linksUp = 0
            // The commands are repeated, because a server refuses them while it loads a snapshot.
            for server in [primary] + OperatorRound.servers.filter({ $0 != primary }) {
                await fleet[server].operate("FAILOVER", "ABORT")
                try await perform(.resumeWrites(server))
                try await perform(server == primary ? .promote(server) : .follow(server, primary: primary))
                if server != primary, await fleet[server].operate("INFO", "replication").contains("master_link_status:up") { linksUp += 1 }
            }
            return linksUp == fleet.servers.count - 1
        }
        guard isRepaired else {
            throw ToolFailure(
                "the replicas did not synchronize within 60 s; their primary's log ends with: \(fleet[primary].log.suffix(1_000))")
        }
    }

    /// Makes any move but a write, without waiting for its effects.
    func perform(_ move: OperatorRound.Move) async throws {
        switch move {
        case .follow(let server, let primary): await fleet[server].operate("REPLICAOF", "127.0.0.1", "\(proxy.links[server][primary].port)")
        case .promote(let server): await fleet[server].promote()
        case .failOver(let server, let target, let isForced):
            let command = ["FAILOVER", "TO", "127.0.0.1", "\(fleet[target].port)", "TIMEOUT", "50"] + (isForced ? ["FORCE"] : [])
            // The move is random, so the server may have no such replica.
            try? await fleet[server].perform(command)
        case .pauseWrites(let server):
            paused.insert(server)
            await fleet[server].operate("CLIENT", "PAUSE", "600000", "WRITE")
        case .resumeWrites(let server):
            paused.remove(server)
            await fleet[server].operate("CLIENT", "UNPAUSE")
        case .stallLink(let replica): await proxy.cutOff([replica])
        case .resumeLink(let replica):
            for link in proxy.links[replica] { await link.end(FaultProxy.partitionID) }
        case .breakLink(let replica):
            for link in proxy.links[replica] { link.reset() }
        case .save(let server): await fleet[server].operate("SAVE")
        case .restart(let server, let keepsSnapshot):
            paused.remove(server)
            try await fleet[server].restart(wiping: !keepsSnapshot)
        case .write: break
        }
    }
}
