import CommandOutput

/// A performance target: limits for one figure of the report.
struct Target: Sendable {
    let workload: String
    private let circumstances: String
    private let metric: Metric
    private let reference: String?
    private let limits: ClosedRange<Double>

    /// Makes a target for the figure with this workload, circumstances, metric and reference.
    ///
    /// The limits apply to the ratio to the reference or, if there is no reference, to the value itself.
    private init(
        _ workload: String, _ circumstances: String, _ metric: Metric, to reference: String? = nil, atLeast least: Double = 0,
        atMost most: Double = .infinity
    ) {
        self.workload = workload
        self.circumstances = circumstances
        self.metric = metric
        self.reference = reference
        limits = least...most
    }

    /// The performance that the library should have. Fixtures/speed/README.md explains the targets that it misses.
    static let all: [Target] =
        [
            // The default call.
            Target("W0", "withLock, concurrency 1", .acquireP50, to: "unfenced acquire", atMost: 1.2),
            Target("W0", "withLock, concurrency 64", .clientCPU, to: "acquire", atMost: 1.2),
            Target("W0", "withLock, concurrency 1024", .clientCPU, to: "acquire", atMost: 1.2),
            // Uncontended locks.
            Target("W1", "concurrency 1", .acquireP50, to: "floor", atMost: 2),
            Target("W1", "concurrency 1, on the lane", .acquireP50, to: "floor", atMost: 1.8),
            Target("W1", "concurrency 64", .clientCPU, to: "floor", atMost: 4),
            Target("W1", "concurrency 1024", .clientCPU, to: "floor", atMost: 4),
            Target("W1", "concurrency 1024", .rate, to: "floor", atLeast: 0.65),
            Target("W8", "concurrency 1024", .allocations, atMost: 4.5),
            Target("W10", "release written", .cycleP50, to: "round trip", atMost: 1.2),
            Target("W2", "fencing, concurrency 1", .acquireP50, to: "without", atMost: 1.4),
            Target("W2", "fencing, concurrency 1024", .rate, to: "without", atLeast: 0.4),
            // Paused and dead nodes.
            Target("W3", "one paused, concurrency 1", .acquireP99, to: "healthy", atMost: 1.2),
            Target("W3", "one paused, concurrency 64", .acquireP99, to: "healthy", atMost: 1.2),
            Target("W3", "two dead, concurrency 1", .acquireP99, to: "healthy", atMost: 1.2),
            Target("W3", "two dead, concurrency 64", .acquireP99, to: "healthy", atMost: 1.2),
            Target("W3", "one paused, 300,000 cycles", .memoryBeyondHealthy, atMost: 20),
            // Many leases.
            Target("W6", "100,000 leases", .memoryPerLease, atMost: 1_000),
            Target("W6", "100,000 leases", .extensionClientCPU, atMost: 10),
            // Handover to the next waiter.
            Target("W5", "held for 20 ms, one waits", .acquireP50, to: "acquire alone, as rarely", atMost: 2),
            Target("W5", "held for 20 ms, one waits", .acquireP99, to: "acquire alone, as rarely", atMost: 3),
            // Other libraries.
            Target("PEERS", "redlock-py, 64 callers", .clientCPU, to: "redlock", atLeast: 10),
            Target("PEERS", "pottery, one caller", .clientCPU, to: "redlock", atLeast: 10),
            Target("PEERS", "pottery, 64 callers", .clientCPU, to: "redlock", atLeast: 10),
        ]
        + ["1 client", "4 clients", "64 clients"].flatMap { clients in
            let circumstances = "64 contenders in \(clients), 1 ms holds"
            return [
                Target("W4", circumstances, .rate, to: "one after the other", atLeast: 0.75),
                Target("W4", circumstances, .acquireP99, to: "everybody once", atMost: 1.6),
                Target("W4", circumstances, .acquireMax, to: "everybody once", atMost: 2),
                Target("W4", circumstances, .share, atLeast: 0.95),
            ]
        }

    /// A target compared with its measurement. `measured` and `isMet` are nil if the figure is missing.
    struct Verdict: Sendable, Encodable {
        let target: String
        let wanted: String
        let measured: String?
        let isMet: Bool?

        /// Whether the verdict passes `--strict`. A missing figure fails, because it may have been renamed, except in a
        /// quick run, which leaves some figures out.
        func passes(isQuick: Bool) -> Bool { isMet ?? isQuick }
    }

    func verdict(in results: Results) -> Verdict {
        let figure = results.figures.first {
            ($0.workload, $0.circumstances, $0.quantity, $0.reference) == (workload, circumstances, metric.name, reference)
        }
        let value = reference == nil ? figure?.value.median : figure?.ratio?.median
        let unit = reference == nil ? metric.unit : .ratio
        let limit = limits.upperBound.isFinite ? "≤ \(Quantity(limits.upperBound, unit))" : "≥ \(Quantity(limits.lowerBound, unit))"
        return Verdict(
            target: "\(workload), \(circumstances): \(metric.name)" + (reference.map { ", to \($0)" } ?? ""), wanted: limit,
            measured: value.map { "\(Quantity($0, unit))" }, isMet: value.map(limits.contains))
    }
}

extension [Target.Verdict] {
    var table: Table {
        var table = Table("TARGET", .right("WANTED"), .right("MEASURED"), "")
        for verdict in self {
            let word = verdict.isMet.map { $0 ? "met" : "NOT MET" } ?? "not measured"
            table.add(verdict.target, verdict.wanted, verdict.measured ?? "–", word)
        }
        return table
    }
}
