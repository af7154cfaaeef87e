import ArgumentParser
import CommandOutput
import Foundation
import RedisServers

/// The `redlock-bench` command. ``Workload/all`` lists what it measures, and ``Target/all`` the limits that it checks.
@main
struct RedlockBench: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "redlock-bench",
        abstract: "Benchmark Redlock against a bare hiredis client, on temporary local servers.",
        discussion: """
            Run the benchmark on an idle machine. Each measurement alternates with its baseline, so that background load affects both \
            equally. Judge the results by the ratios, not by the absolute values. A missed target changes the exit status only with \
            --strict.

            W4 and PEERS install Python lock libraries into ~/.cache/redlock-bench, unless you pass --quick.

            WORKLOADS
            \(Workload.all.map { "  \($0.name)  \($0.title)" }.joined(separator: "\n"))
            """)

    @Flag(help: "Finish in about two minutes, with fewer and shorter rounds and no Python libraries.")
    var quick = false

    @Flag(help: "Print JSON instead of tables.")
    var json = false

    @Flag(help: "Exit with 1 if a target is missed. Without --quick, an unmeasured target counts as missed.")
    var strict = false

    @Option(help: "Run only these comma-separated workloads, such as W1,W3.")
    var only: String?

    @Option(help: ArgumentHelp("Plot the wait times for a contended lock (W4) to this file.", valueName: "file.svg"))
    var plot: String?

    @Option(
        help: ArgumentHelp(
            "Add another library's driver program to PEERS (on five nodes and on one) and to W15. Can be repeated.",
            discussion: """
                The program is called with CALLERS HOLD SECONDS PORT... If HOLD is 0.0, each caller must acquire and release its own lock \
                in a loop. The last line of output must be a JSON object with cycles, seconds, clientCPU (µs), holds ([]) and samples. \
                Each sample has acquire and cycle (ns).

                In W15, each caller is a separate client. All callers compete for one lock, and hold it for HOLD seconds. The JSON must \
                then also have failures and overlaps, and holds must have a count for each caller. See Fixtures/speed/README.md.
                """, valueName: "program"))
    var peer: [String] = []

    func validate() throws {
        for name in chosen ?? [] where !Workload.all.contains(where: { $0.name == name }) {
            throw ValidationError("there is no workload \(name); write one of \(Workload.all.map { $0.name }.joined(separator: ", "))")
        }
        if chosen?.isEmpty == true { throw ValidationError("--only names no workload; write W1, for example") }
        let refusal = OutputFile.refusal(of: plot, for: "--plot") { $0.hasPrefix("<svg ") && $0.contains(Plot.title) }
        if let refusal { throw ValidationError(refusal) }
    }

    /// The names of the workloads that `--only` selects, or nil for all workloads.
    private var chosen: [String]? { only?.split(separator: ",").map { $0.trimmingCharacters(in: .whitespaces).uppercased() } }

    func run() async throws {
        try OpenFiles.require()
        let bench = Bench(isQuick: quick, peerPrograms: peer)
        let machine = try await withRedisFleet { fleet in
            let machine = try await Machine(server: fleet[0])
            for workload in Workload.all where chosen?.contains(workload.name) ?? true {
                bench.workload = workload.name
                bench.show(workload.title)
                do {
                    try await workload.run(bench, fleet)
                } catch {
                    // A failed workload keeps its results so far, and the other workloads still run.
                    bench.note("stopped, because \(error).")
                    bench.results.hasFailed = true
                    fleet.servers.forEach { $0.resume() }
                }
                await bench.shutdownClients()
            }
            return machine
        }
        bench.progress.end()
        if let plot {
            let picture = Plot(bench.results)?.svg
            if picture == nil { bench.results.notes.append("--plot: there is no picture, because it shows W4, which was not measured.") }
            do { try picture?.write(toFile: plot, atomically: false, encoding: .utf8) } catch {
                bench.results.notes.append("--plot: \(plot) cannot be written; name a file in a folder that exists and is writable.")
                bench.results.hasFailed = true
            }
        }
        try write(bench.results, machine)
        if bench.results.hasFailed { throw ExitCode.failure }
    }

    private func write(_ results: Results, _ machine: Machine) throws {
        let verdicts = Target.all.filter { chosen?.contains($0.workload) ?? true }.map { $0.verdict(in: results) }
        if json {
            let content = JSONReport(machine: machine, figures: results.figures, targets: verdicts, notes: results.notes)
            print(content.json(isPretty: true))
        } else {
            let parts = [["\(machine)"], results.table.lines(), results.notes, verdicts.isEmpty ? [] : verdicts.table.lines()]
            print(parts.filter { !$0.isEmpty }.map { $0.joined(separator: "\n") }.joined(separator: "\n\n"))
        }
        if strict, !verdicts.allSatisfy({ $0.passes(isQuick: quick) }) { throw ExitCode.failure }
    }
}

/// The output of `--json`.
struct JSONReport: Encodable {
    let machine: Machine
    let figures: [Figure]
    let targets: [Target.Verdict]
    let notes: [String]
}
