import ArgumentParser
import CommandOutput
import RedlockHistory
import RedlockSimulation

/// The combined result of simulating a range of seeds.
struct SeedOutcome: Sendable {
    struct Failure: Sendable {
        let seed: UInt64
        let conclusion: Judgement.Conclusion
        let checker: String

        fileprivate init?(_ result: SimulationResult) {
            seed = result.simulation.seed
            conclusion = result.judgement.conclusion
            checker = result.judgement.violated?.checker ?? conclusion.rawValue
            if conclusion == .clean { return nil }
        }
    }

    private typealias Run = (statistics: SimulationStatistics, digest: UInt64, failure: Failure?)

    private(set) var seeds = 0
    /// The signal that has kept seeds from being run.
    private(set) var interruption: String?
    private(set) var statistics = SimulationStatistics()
    /// The failed runs, in ascending order of their seeds.
    private(set) var failures: [Failure] = []
    /// A combination of all runs' digests that does not depend on their order, for comparing two results.
    private(set) var digest: UInt64 = 0
    private(set) var elapsed = Duration.zero
    private let workers: Int
    private let from: UInt64

    /// Runs seeds on all cores. A run depends only on its seed.
    ///
    /// - Parameters:
    ///   - count: the number of seeds, or nil to continue until `minutes` have passed.
    ///   - options: the options with which `redlock-chaos replay` reproduces these runs.
    init(
        from: UInt64 = 1, count: Int?, minutes: Double? = nil, workers: Int, stopsAtFailure: Bool = true, options: String = "",
        _ run: @escaping @Sendable (_ seed: UInt64) -> SimulationResult
    ) async {
        CrashNote.install()
        self.from = from
        self.workers = workers
        let progress = Count(of: count, "seeds")
        let start = ContinuousClock.now
        let end = count.map { from + UInt64($0) } ?? .max
        var next = from
        // The first batch always runs, so that there is a result.
        repeat {
            // Batches grow, so that workers spend little time waiting for the last seed of a batch.
            let batchSize = min(max(seeds, workers), workers * 64)
            let batch = Array(next..<min(next + UInt64(batchSize), end))
            let results = await concurrently(batch, atMost: workers) { seed -> Run? in
                if Interruption.hasCome { return nil }
                let result = CrashNote.during("redlock-chaos replay \(seed)\(options); ") { run(seed) }
                return (result.statistics, digest: result.digest &* 0x9E37_79B9_7F4A_7C15, failure: Failure(result))
            }
            failures += results.compactMap { $0?.failure }
            // The counts cover an unbroken range, so that a later run can go on from its end.
            let finished: [Run] = results.prefix { $0 != nil }.compactMap(\.self)
            for result in finished {
                statistics = statistics + result.statistics
                digest ^= result.digest
            }
            seeds += finished.count
            progress.add(finished.count)
            next += UInt64(finished.count)
            if finished.count < batch.count {
                interruption = Interruption.signalName
                break
            }
        } while next < end && (failures.isEmpty || !stopsAtFailure) && minutes.map { .now - start < .seconds($0 * 60) } != false
        progress.finish()
        // All seeds below the first failure have run, so that failure does not depend on the number of workers.
        if stopsAtFailure { failures = Array(failures.prefix(1)) }
        elapsed = .now - start
    }

    /// The first violation of safety, or else the first failure.
    var worstFailure: Failure? { failures.first { $0.conclusion == .unsafe } ?? failures.first }

    var exitCode: ExitCode? { worstFailure?.conclusion.exitCode }

    private func rate(_ count: Int) -> Int { Int(Double(count) / max(elapsed / .seconds(1), 1e-9)) }

    var text: String {
        let failed = failures.map { "\($0.seed) (\($0.checker))" }.joined(separator: ", ")
        return """
            \(seeds) seeds from \(from) on, \(failures.isEmpty ? "all clean" : "\(failures.count) failed: \(failed)")
            \(statistics.grants) grants, \(statistics.extensions) extensions, \(statistics.releases) releases, \(statistics.losses) losses, \
            \(statistics.commands) commands, \(statistics.events) events
            \(elapsed.milliseconds) ms on \(workers) workers: \(rate(seeds)) seeds/s, \(rate(seeds) / workers) per core; \
            \(rate(statistics.operations)) lock operations/s, \(rate(statistics.events)) events/s; digest \(String(digest, radix: 16))
            """
    }

    var json: String {
        let failed = failures.map { "{\"seed\":\($0.seed),\"conclusion\":\"\($0.conclusion.rawValue)\",\"checker\":\"\($0.checker)\"}" }
        let signal = interruption.map { "\"interrupted\":\"\($0)\"," } ?? ""
        return
            "{\(signal)\"from\":\(from),\"seeds\":\(seeds),\"failures\":[\(failed.joined(separator: ","))],"
            + "\"grants\":\(statistics.grants),"
            + "\"operations\":\(statistics.operations),\"events\":\(statistics.events),\"seconds\":\(elapsed / .seconds(1)),"
            + "\"workers\":\(workers),\"seedsPerSecond\":\(rate(seeds)),\"digest\":\"\(String(digest, radix: 16))\"}"
    }
}
