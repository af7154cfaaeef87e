import CommandOutput
import Foundation
import RedisServers

extension Bench {
    /// W15: ever more clients, each with its own connections, want one lock. Each `--peer` is compared with the default
    /// `withLock`.
    func oneBusyLock(on fleet: RedisFleet) async throws {
        let configuration = try await fleet.defaultConfiguration()
        let ports = fleet.servers.map { "\($0.port)" }
        let programs = await programsWithBusyLock(ports: ports)
        for count in isQuick ? [16, 64] : [16, 64, 250, 500, 1_000] {
            let circumstances = "\(Quantity.grouped(Double(count))) clients"
            // A client has two connections to each node, and a third while it replaces one.
            let files = count * ports.count * 3 + 50
            do {
                try OpenFiles.require(files)
            } catch {
                note("\(circumstances) skipped, because \(error).")
                continue
            }
            let own = BusyLockContestant(clientCount: count, configuration: configuration)
            let peers = programs.map { busyPeer($0, clients: count, ports: ports) }
            // Every contestant makes new clients for each turn, and warms them up itself.
            let trials = try await trials(of: [own] + peers, circumstances, turns: isQuick ? 2 : 3, seconds: isQuick ? 0.5 : 5, warmUp: nil)
            reportBusyLock("\(own.name), \(circumstances)", of: trials[0])
            for (peer, theirs) in zip(peers, trials.dropFirst()) {
                reportBusyLock("\(peer.name), \(circumstances)", of: theirs, to: trials[0], named: own.name)
            }
        }
    }

    /// Reports a contestant's figures. An overlap in any turn fails the run, because a median would hide it.
    func reportBusyLock(
        _ circumstances: String, _ metrics: [Metric] = [.rate, .acquireP50, .acquireP99, .acquireMax, .served], of trials: [Trial],
        to others: [Trial] = [], named reference: String? = nil
    ) {
        report(circumstances, metrics, of: trials, to: others, named: reference)
        report(circumstances, [.failures, .overlaps], of: trials)
        guard trials.contains(where: { $0.overlaps != 0 }) else { return }
        note("\(circumstances): holds overlapped or were not checked, so these figures are void.")
        results.hasFailed = true
    }

    /// The programs of `--peer` that measure a busy lock. One that knows only free locks may ignore the hold time, and
    /// would then seem very fast.
    func programsWithBusyLock(ports: [String]) async -> [String] {
        var programs: [String] = []
        for program in peerPrograms {
            let peer = busyPeer(program, clients: 2, ports: ports)
            await ifPossible(peer.name) {
                let trial = try await peer.run(seconds: 0.1)
                guard trial.overlaps != nil, trial.holds.count == peer.concurrency else {
                    throw ToolFailure("it does not report overlaps and each client's holds; see --help")
                }
                programs.append(program)
            }
        }
        return programs
    }

    private func busyPeer(_ program: String, clients: Int, ports: [String]) -> PeerContestant {
        let name = URL(fileURLWithPath: program).lastPathComponent
        return PeerContestant(name: name, concurrency: clients, hold: Self.hold / .seconds(1), command: [program], servers: ports)
    }
}
