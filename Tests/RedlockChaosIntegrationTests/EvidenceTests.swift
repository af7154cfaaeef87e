import Foundation
import RedisServers
import RedlockHistory
import TestSupport
import Testing

@testable import RedlockChaos
@testable import RedlockSimulation

/// Each checker that a kind of run lists can fail there: it rejects a violation that is planted in a history of such a run.
@Suite(.takesTurns, .timeLimit(.minutes(10)))
struct EvidenceTests {
    private static let shortFailover = ["failover", "--faults", "kill", "--clients", "2", "--seed", "1"]

    @Test("Each checker of a failover run can fail", .long, arguments: ["address", "sentinel", "cluster", "voters"])
    func failover(kind: String) async throws {
        let run = try await RecordedRun(Self.shortFailover + ["--kind", kind, "--duration", "39s"])
        try run.expectEvidenceForWhatHolds()
        try run.expectThatAllCanFail()
    }

    @Test("Each checker of a run on plain nodes can fail", .long)
    func plainNodes() async throws {
        let run = try await RecordedRun(["run", "--nodes", "3", "--clients", "2", "--seed", "1", "--nemesis", "slow", "--duration", "30s"])
        try run.expectEvidenceForWhatHolds()
        try run.expectThatAllCanFail()
    }

    @Test("Locks of every kind resume after each refusal, and the checker of that can fail", .long)
    func refusals() async throws {
        let run = try await RecordedRun(["run", "--nodes", "1", "--clients", "2", "--nemesis", "refusals", "--duration", "1ms"])
        #expect(run.verdicts["locks resume after a refusal"] == "holds")
        try run.expectEvidenceForWhatHolds()
    }

    @Test("Each checker of the simulator can fail", .long)
    func simulated() throws {
        var random = PRNG(seed: 1)
        let crowd = Simulation(seed: 1, options: .crowd(drawing: &random))
        let focuses: [Mutant?] = [.lostKeyIgnored, .jobRecordDeleted, .arbiterIsNearest, .turnstileSkipped]
        let drawn = (1...2_000).map { Simulation(seed: $0) }
        // The runs in which the rarer needs are met, one of each sort in turn.
        let sorts: [[Simulation]] =
            focuses.map { [Simulation(seed: 1, focus: $0)] } + [
                drawn.filter { $0.options.faults == [.takeAway] },
                drawn.filter { $0.options.faults == [.shutDown] && $0.options.jobs == nil && $0.options.spikeEvery == 0 },
                drawn.filter { $0.options.jobs?.canStall == true && $0.options.failoverNodes == 0 && $0.options.faultCount == 0 },
                [crowd],
            ]
        let simulations = (0..<8).flatMap { round in sorts.compactMap { $0.dropFirst(round).first } }
        var untried = Judgement.checkers().filter { $0.name != "locks resume after a refusal" }
        for simulation in simulations where !untried.isEmpty {
            let result = simulation.run()
            let holding = result.judgement.findings.filter { $0.verdict == .valid }.map(\.checker)
            for checker in untried where holding.contains(checker.name) {
                try PlantedViolations.expectRejection(by: checker, in: result.history)
            }
            untried.removeAll { holding.contains($0.name) }
        }
        #expect(untried.map(\.name) == [])
    }

    @Test("A key that is left on a node that fails over is found, on each voter", arguments: [FailoverPlan.Kind.address, .voters])
    func leftoverKeys(kind: FailoverPlan.Kind) async throws {
        // The Cluster bus passes through a proxy in this process, whose stall must not take the Cluster down.
        let node = try await FailoverPlan(kind).startNode(clients: 1, extra: ["cluster-node-timeout 6000"])
        try await ending(with: node.stop) {
            let keyspaces = try await node.keyspaces()
            #expect(try await RemainingKey.all(on: keyspaces).isEmpty)
            for (server, prefix) in keyspaces { try await server.perform("SET", prefix + "left", "token") }
            #expect(try await RemainingKey.all(on: keyspaces).map(\.node) == (kind == .voters ? [1, 2, 3] : [1]))
            await keyspaces[0].server.kill()
            await #expect(throws: (any Error).self) { try await RemainingKey.all(on: keyspaces) }
        }
    }
}

/// The history and the checkers' verdicts that a run on real servers has saved.
struct RecordedRun {
    private struct Report: Decodable { let checkers: [String: String] }

    let verdicts: [String: String]
    private let history: History
    private let checkers: [Checker]

    /// Reads the reports in the program's folder.
    init(of program: ChaosProgram, ttl: Duration = .seconds(1)) throws {
        verdicts = try JSONDecoder().decode(Report.self, from: Data(program.text("verdict.json").utf8)).checkers
        history = try History(jsonLines: program.text("history.jsonl"))
        checkers = RunResult.checkers(RunPlan(faults: FaultKind.refusals, ttl: ttl, folder: ""))
        #expect(Set(checkers.map(\.name)).isSuperset(of: verdicts.keys) && verdicts.count >= 17)
    }

    /// Makes a run, which must be valid.
    init(_ arguments: [String]) async throws {
        let program = try ChaosProgram()
        let process = try await program.start(arguments + ["--report", program.folder.path])
        _ = await process.waitUntilGone(seconds: nil)
        let output = try program.text()
        #expect(process.exitCode == 0, "\(output)")
        try self.init(of: program)
    }

    func expectEvidenceForWhatHolds() throws {
        for checker in checkers where verdicts[checker.name] == "holds" { try PlantedViolations.expectRejection(by: checker, in: history) }
    }

    /// Leaves out the stalls of a busy machine, which may excuse anything, and with them the faults that only slow a node.
    func expectThatAllCanFail() throws {
        let withoutStalls = history.operations.filter { operation in
            switch operation.what {
            case .paused, .resumed, .impaired(_, _, .degraded): false
            default: true
            }
        }
        for checker in checkers where verdicts[checker.name] != nil {
            try PlantedViolations.expectRejection(by: checker, in: History(withoutStalls))
        }
    }
}
