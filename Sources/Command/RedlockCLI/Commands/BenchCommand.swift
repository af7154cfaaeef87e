import ArgumentParser
import CommandOutput
import Foundation
import Redlock
import RedlockCore
import RedlockNode

struct BenchCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "bench",
        abstract: "Measure lock latency and throughput on these nodes.",
        usage: "redlock bench [OPTIONS]",
        discussion: """
            Acquires and releases locks, first with one worker and then with multiple concurrent workers. The benchmark uses unique names, \
            so it doesn't touch your locks. It deletes its keys when it finishes, even after Ctrl-C. If it is killed, its locks expire \
            after 10 s, and its other keys after ten minutes.

            The workers send requests as fast as the nodes can respond. To limit the load to about that of one client, pass --workers 1.

            EXAMPLES
              redlock bench
              redlock bench --duration 2s --json | jq '.trials[0].acquire_us.p99'

            JSON
              trials[]     workers, elapsed_ms, cycles, cycles_per_s, acquire_us and
                           release_us (p50, p90, p99, p999, max), failures (a count for
                           each error code), acquire_histogram (below_us, count)

            EXIT STATUS
              0      success                     69  no lock could be acquired
              64     usage error                 74  the output could not be written
              128+N  terminated by signal N, after releasing the benchmark's locks
            """)

    @Option(duration: "How long to run, from 200ms to 1m. (default: 4s)")
    var duration: Duration?

    @Option("The number of workers in the second half of --duration", 1...256)
    var workers = 16

    @Flag(help: "Don't request fencing tokens.")
    var noFencing = false

    @Flag(help: "Print JSON.") var json = false
    @OptionGroup(title: "Nodes") var nodes: NodeOptions

    func run() async throws {
        let span = duration ?? .seconds(4)
        try require(
            (.milliseconds(200) ... .seconds(60)).contains(span), "--duration is \(span.text); it must be 200ms to 1m")
        let deployment = try nodes.deployment()
        var configuration = deployment.configuration
        let namespace = "redlock-bench:\(UInt64.random(in: .min ... .max)):"
        // A prefix of its own keeps the benchmark out of the clients' comparison of settings. But on a node that fails
        // over, a new prefix would have a new term marker, and so begin with a pause.
        let namePrefix = deployment.failsOver ? namespace : ""
        if !deployment.failsOver {
            configuration.markerPrefix = configuration.keyPrefix
            configuration.keyPrefix += namespace
        }
        let resources = (1...workers).map { "\(namePrefix)worker-\($0)" }
        configuration.connection.clientName = "redlock-bench"
        configuration.fencing = configuration.fencing && !noFencing
        // On a node that fails over, the floor is that of the user's locks.
        let floor: [LockKey] = deployment.failsOver ? [] : [.floor(of: configuration.keyPrefix)]

        // Yields a signal's number if the benchmark is interrupted, and nil when it completes.
        let (endings, continuation) = AsyncStream.makeStream(of: Int32?.self)
        try SignalRelay.start([SIGINT, SIGTERM, SIGHUP]) { continuation.yield($0) }
        let redlock = try Redlock.withoutLogging(configuration)
        let ttl = min(.seconds(10), configuration.maxTTL)
        let warmUpTimeout = deployment.queryTimeout.duration + configuration.attemptTimeout
        let measuring = Task {
            defer { continuation.yield(nil) }
            return await Self.measure(redlock, on: resources, for: span, ttl: ttl, warmUpTimeout: warmUpTimeout)
        }
        let interruption = await endings.first { _ in true } ?? nil
        measuring.cancel()
        let measured = await measuring.value
        await redlock.shutdown()
        let absent = await deleteKeys(resources.map { LockKey(configuration.keyPrefix + $0) } + floor, deployment)
        if let interruption { endBySignal(interruption) }
        try report(measured, absent: absent)
    }

    /// Runs a trial with one worker and then one with a worker for each resource. If the warm-up fails, only its
    /// failure is returned.
    private static func measure(
        _ redlock: Redlock, on resources: [String], for span: Duration, ttl: Duration, warmUpTimeout: Duration
    ) async -> [BenchSamples] {
        // The first lock waits for the connections, so it is not measured.
        var warmUp = BenchSamples()
        guard await warmUp.cycle(redlock, resources[0], ttl: ttl, waiting: warmUpTimeout) else { return [warmUp] }
        let counts = resources.count == 1 ? [1] : [1, resources.count]
        var measured: [BenchSamples] = []
        for count in counts where !Task.isCancelled {
            measured.append(await .take(from: redlock, on: resources.prefix(count), for: span / counts.count, ttl: ttl))
        }
        return measured
    }

    /// Prints the results, and throws the exit status for a benchmark that acquired no lock at all.
    private func report(_ measured: [BenchSamples], absent: [String]) throws {
        let failure = measured.allSatisfy { $0.cycles == 0 } ? measured.compactMap(\.lastFailure).last : nil
        if let failure {
            StandardError.log("no lock was acquired: \(failure.message)")
            for node in failure.nodes where node.outcome != .granted && node.reason != nil {
                StandardError.log("  \(node)")
            }
        }
        if failure == nil || json {
            try StandardOutput.write(BenchReport(trials: measured.map(BenchTrial.init), absent: absent), json: json)
        }
        if failure != nil { throw ExitCode(ExitStatus.unavailable) }
        if json { absent.forEach(StandardError.log) }
    }

    /// Deletes the benchmark's fencing counters, and any of its locks whose release did not reach a node.
    ///
    /// - Returns: a sentence for each node that does not vote, with the reason.
    private func deleteKeys(_ keys: [LockKey], _ deployment: Deployment) async -> [String] {
        let responses = await NodeConnections(deployment).query { node, _ throws(NodeFault) in
            _ = try await node.send(["DEL"] + keys.flatMap { [$0.name, $0.fenceName] })
        }
        return zip(deployment.nodes, responses).map { NodeRow($0, $1.votingStatus, $1.fault) }.remarks
    }
}

/// The output of `redlock bench`.
struct BenchReport: Report {
    let trials: [BenchTrial]
    /// A sentence for each node that did not vote in the benchmark, with the reason.
    let absent: [String]

    enum CodingKeys: CodingKey { case trials }

    func lines(width: Int) -> [String] {
        var table = Table(
            .right("WORKERS"), "STEP", .right("P50"), .right("P90"), .right("P99"), .right("P99.9"), .right("MAX"),
            .right("CYCLES/S"))
        for trial in trials {
            for (step, latency) in [("acquire", trial.acquireUs), ("release", trial.releaseUs)] {
                let values = [latency.p50, latency.p90, latency.p99, latency.p999, latency.max].map {
                    Duration.microseconds($0).latency
                }
                let isFirst = step == "acquire"
                table.add(
                    [isFirst ? "\(trial.workers)" : "", step] + values + [
                        isFirst ? "\(Int(trial.cyclesPerS.rounded()))" : ""
                    ])
            }
        }
        let failed = trials.filter { !$0.failures.isEmpty }.map { trial in
            let counts = trial.failures.sorted { $0.key < $1.key }.map { "\($0.value) \($0.key)" }
            return "not acquired with \(trial.workers) workers: \(counts.joined(separator: ", "))"
        }
        return table.lines(width: width) + (failed + absent).flatMap { [""] + wrapped($0, width: width) }
    }
}
