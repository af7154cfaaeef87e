import Foundation
import TestSupport
import Testing

@testable import RedisServers
@testable import RedlockBench

/// `Fixtures/speed/compare.py`, on reports in the format of `redlock-bench --json`.
@Suite(.takesTurns) struct CompareTests {
    private let folder: TemporaryDirectory

    init() throws { folder = try TemporaryDirectory() }

    private func report(_ metric: Metric, _ value: Double) throws -> String {
        let figure = Figure(
            workload: "W0", circumstances: "one task", quantity: metric.name, unit: metric.unit, value: try #require(Spread([value])),
            reference: nil, referenceValue: nil, ratio: nil)
        let machine = Machine(processor: "any", cores: 1, load: nil, redis: "7", date: "")
        return String(
            decoding: try JSONEncoder().encode(JSONReport(machine: machine, figures: [figure], targets: [], notes: [])), as: UTF8.self)
    }

    private func compare(old: String = "absent", new: String = "absent", turns: Int) async throws -> CapturedProcess.Result {
        let script = Repository.root.appending(path: "Fixtures/speed/compare.py").path
        return try await CapturedProcess(script, [folder.file(old), folder.file(new), folder.path, "--turns", "\(turns)"]).result
    }

    @Test(
        "A figure is worse or within the tolerance only if its whole interval is",
        arguments: [
            (Metric.clientCPU, [119.0, 120, 121], "worse      1.20 (1.18 to 1.23, 3 turns)"),
            (.rate, [119, 120, 121], "within     0.83"),
            (.rate, [79, 80, 81], "worse      1.25"),
            (.share, [79, 80, 81], "worse      1.25"),
            (.served, [79, 80, 81], "worse      1.25"),
            (.fewestHolds, [79, 80, 81], "worse      1.25"),
            (.clientCPU, [101, 102, 103], "within     1.02"),
            (.clientCPU, [90, 120, 160], "undecided  1.20"),
            (.fewestHolds, [0, 0, 0], "worse      W0"),
            (.fewestHolds, [100, 0, 100], "no ratio   W0"),
        ])
    func verdict(metric: Metric, newValues: [Double], line: String) async throws {
        for (turn, value) in newValues.enumerated() {
            try folder.save(report(metric, 100), as: "W0.\(turn).old.json")
            try folder.save(report(metric, value), as: "W0.\(turn).new.json")
        }
        let result = try await compare(turns: 0)
        #expect(result.output.hasPrefix(line), "\(result.output)\(result.errors)")
        #expect(result.status == (line.hasPrefix("worse") ? 1 : 0))
    }

    @Test func `the builds alternate, and a second run adds only the missing turns of the same builds`() async throws {
        for build in ["old", "new"] {
            try folder.save("#!/bin/sh\nprintf '\(build) ' >>'\(folder.file("order"))'\necho '\(report(.rate, 1))'\n", as: build)
            try FileManager.default.setAttributes([.posixPermissions: 0o700], ofItemAtPath: folder.file(build))
        }
        #expect(try await compare(old: "old", new: "new", turns: 2).status == 0)
        #expect(try await compare(old: "old", new: "new", turns: 3).output.contains("3 turns"))
        #expect(try await compare(old: "new", new: "old", turns: 4).errors.contains("has the turns of other builds"))
        #expect(folder.text(of: "order") == "old new new old old new ")
    }

    @Test func `a missing build, too few turns and a foreign file are named`() async throws {
        #expect(try await compare(turns: 2).errors.contains(folder.file("absent")))
        #expect(try await compare(turns: 0).errors.contains("run with --turns 2 or more"))
        for build in ["old", "new"] { try folder.save("[]", as: "W0.1.\(build).json") }
        let result = try await compare(turns: 0)
        #expect(result.status == 2 && result.errors.contains("name a new folder"))
    }
}
