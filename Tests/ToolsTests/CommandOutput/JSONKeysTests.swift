import CommandOutput
import Foundation
import RedlockCore
import RedlockHistory
import TestSupport
import Testing

@testable import RedlockBench
@testable import RedlockCLI
@testable import RedlockChaos
@testable import RedlockSimulation

/// Programs parse the JSON of the commands, so every key that is recorded in Fixtures/promises must keep its path.
@Suite(.takesTurns) struct JSONKeysTests {
    @Test("No key of the commands' JSON is gone")
    func promised() async throws {
        for line in try Repository.text("Fixtures/promises/json.txt").split(separator: "\n") where !line.hasPrefix("#") {
            let parts = line.split(separator: ": ").map(String.init)
            let present = try await Self.outputs(of: parts[0]).reduce(into: Set<String>()) { keys, text in
                keys.formUnion(Self.keys(try JSONSerialization.jsonObject(with: Data(text.utf8))))
            }
            let missing = Set(parts[1].split(separator: " ").map(String.init)).subtracting(present)
            #expect(missing.isEmpty, "the JSON of \(parts[0]) has no \(missing.sorted())")
        }
    }

    /// The dotted paths of all keys in a JSON value, such as `nodes.state`.
    private static func keys(_ value: Any) -> Set<String> {
        switch value {
        case let object as [String: Any]:
            object.reduce(into: Set(object.keys)) { all, field in all.formUnion(keys(field.value).map { "\(field.key).\($0)" }) }
        case let array as [Any]: array.reduce(into: []) { $0.formUnion(keys($1)) }
        default: []
        }
    }

    /// Minimal JSON outputs of a command that together contain every key.
    private static func outputs(of command: String) async throws -> [String] {
        switch command {
        case "redlock watch, event":
            let event = WatchEvent(
                event: .lock(.held), at: .now, resource: "x", holder: "a", holderName: "b", fencingToken: 1, node: "n", detail: "is held")
            return [event.json(snakeCase: true)]
        case "redlock watch, summary":
            let summary = WatchSummary(
                at: .now, nodes: 1, voting: 1, quorum: 1, held: 1, contended: 0, unknown: 0, cooldowns: 0, grantsPerS: 1, lossesPerS: 0,
                complete: true)
            return [summary.json(snakeCase: true)]
        case "redlock jobs --import":
            let merge = JobMerge(StoredJob(name: "x"), nodes: [nil], at: 0)
            var node = NodeRow("n", nil, nil)
            node.lackingJobs = 0
            return [JobTransferReport(before: [merge], after: [merge], nodes: [node], quorum: 1, note: "a note").json(snakeCase: true)]
        case "redlock-chaos run":
            let history = try History(jsonLines: Repository.text("Fixtures/histories/two-holders.jsonl"))
            let start = Instant(nanoseconds: 0)
            let fault = FaultRecord(kind: "skew", breaks: .clockStep, from: start, until: start)
            var result = RunResult(RunPlan(folder: "/nowhere"), history, [fault])
            result.firstViolationAfter = .zero
            return [VerdictFile(result).json(isPretty: true)]
        case "redlock-chaos suite":
            return [SuiteRow("kill", .valid, "because", seed: 7, .seconds(43)).json()]
        case "redlock-chaos baseline":
            let cell = BaselineMatrix.Cell(.redlock, .outlives, .success([Observation(sold: 1, nextGotIn: true)]))
            return [BaselineMatrix(recipes: [.redlock], cells: [cell]).json]
        case "redlock-chaos simulate":
            return [await SeedOutcome(count: 10, workers: 1) { Simulation(seed: $0, mutant: .refusalCounted).run() }.json]
        case "redlock-chaos simulate --mutants":
            return [MutantTable.Row(mutant: .noDrift, seed: 7).json]
        case "redlock-chaos explore":
            return [Explore.Row(outcome: Explorer.Outcome(scope: .drift), elapsed: .zero).json]
        case "redlock-bench":
            let spread = try #require(Spread([1]))
            let figure = Figure(
                workload: "W1", circumstances: "concurrency 1", quantity: "acquire p50", unit: .microseconds, value: spread,
                reference: "floor", referenceValue: 1, ratio: spread)
            let report = JSONReport(
                machine: Machine(processor: "", cores: 1, load: 0, redis: "8", date: ""), figures: [figure],
                targets: [Target.Verdict(target: "", wanted: "", measured: "", isMet: true)], notes: [])
            return [report.json(isPretty: true)]
        default:
            // Other tests compare these files with the output.
            let verb = command.split(separator: " ")[1]
            return Repository.files.filter { $0.path.hasPrefix("Fixtures/cli/\(verb)") && $0.path.hasSuffix(".json") }.map(\.text)
        }
    }
}
