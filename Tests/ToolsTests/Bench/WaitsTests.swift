import ArgumentParser
import Foundation
import TestSupport
import Testing

@testable import RedlockBench

/// The chart of waiting times, and the data that it is drawn from.
@Suite(.takesTurns) struct WaitsTests {
    private func waits(_ name: String, seconds: [Double]) -> Waits {
        Waits(name: name, holds: 0...260, seconds: seconds)
    }

    @Test("A snapshot weights waits by duration: one of 3 s counts as much as three of 1 s")
    func snapshot() {
        let tasks = waits("", seconds: [1, 3, 1, 1]).snapshot(of: 10)
        #expect(tasks.map { $0.rounded() } == [1, 1, 1, 1, 1, 3, 3, 3, 3, 3])
        #expect(waits("", seconds: []).snapshot(of: 10).isEmpty)
    }

    @Test("Each kind of lock has a row with its name, 63 dots, the longest wait and the fewest and most holds")
    func picture() throws {
        var results = Results()
        #expect(Plot(results) == nil)
        results.waits.append(waits("a < b", seconds: [0.1, 8.2]))
        results.waits.append(waits("other", seconds: [0.1, 0.2]))
        let svg = try #require(Plot(results)).svg
        #expect(svg.matches(of: /<circle/).count == 2 * 63)
        for text in ["a &lt; b", "other", "8.2 s", "200 ms", "0–260", "100 ms", "1 s", "10 s"] {
            #expect(svg.contains(">\(text)<"), "\(text)")
        }
    }

    @Test func `a chart replaces an earlier chart, but no other picture`() throws {
        let file = FileManager.default.temporaryDirectory.appending(path: "redlock-bench-test-\(UUID()).svg")
        defer { try? FileManager.default.removeItem(at: file) }
        var results = Results()
        results.waits.append(waits("a", seconds: [0.1, 8.2]))
        try Data(try #require(Plot(results)).svg.utf8).write(to: file)
        _ = try RedlockBench.parse(["--plot", file.path])
        try Data("<svg id='mine'/>".utf8).write(to: file)
        #expect(throws: (any Error).self) { try RedlockBench.parse(["--plot", file.path]) }
    }

    @Test("The JSON output of the Python script is decoded as a trial")
    func answer() throws {
        let samples = #"[{"acquire": 1000000, "cycle": 2000000}, {"acquire": 5000000000, "cycle": 6000000000}]"#
        let answer = #"{"cycles": 2, "seconds": 2, "clientCPU": 30, "holds": [2, 0, 4], "samples": \#(samples)}"#
        let trial = try JSONDecoder().decode(Trial.self, from: Data(answer.utf8))
        #expect(trial.cycles == 2 && Metric.rate.value(trial) == 1 && Metric.clientCPU.value(trial) == 15)
        #expect((Metric.acquireMax.value(trial) / 1e6).rounded() == 5)
        #expect(Metric.fewestHolds.value(trial) == 0 && Metric.mostHolds.value(trial) == 4 && Metric.share.value(trial) == 0)
    }
}
