/// A quantity that is computed from a trial, such as a latency percentile.
struct Metric: Sendable {
    let name: String
    let unit: Quantity.Unit
    /// Computes the metric. The result is NaN if the trial did not measure it, and the report then leaves it out.
    let value: @Sendable (Trial) -> Double

    init(_ name: String, _ unit: Quantity.Unit, _ value: @escaping @Sendable (Trial) -> Double) {
        self.name = name
        self.unit = unit
        self.value = value
    }

    static let acquireP50 = Metric("acquire p50", .microseconds) { $0.microseconds(\.acquire, at: 50) }
    static let acquireP99 = Metric("acquire p99", .microseconds) { $0.microseconds(\.acquire, at: 99) }
    static let acquireMax = Metric("acquire longest", .microseconds) { $0.microseconds(\.acquire, at: 100) }
    static let cycleP50 = Metric("cycle p50", .microseconds) { $0.microseconds(\.cycle, at: 50) }
    static let cycleP99 = Metric("cycle p99", .microseconds) { $0.microseconds(\.cycle, at: 99) }
    static let rate = Metric("cycles/s", .perSecond) { $0.seconds > 0 ? Double($0.cycles) / $0.seconds : 0 }
    static let clientCPU = Metric("client CPU/cycle", .microseconds) { $0.perCycle($0.clientCPU) }
    static let serverCPU = Metric("servers' CPU/cycle", .microseconds) { $0.perCycle($0.serverCPU) }
    static let serverMemory = Metric("server's memory/cycle", .bytes) { $0.perCycle($0.memory.map(Double.init)) }
    static let allocations = Metric("allocations/cycle", .count) { $0.perCycle($0.allocations.map(Double.init)) }
    /// The smallest number of acquisitions among the tasks that contend for one lock.
    static let fewestHolds = Metric("fewest holds of a task", .count) { $0.holds.min().map(Double.init) ?? .nan }
    /// The largest number of acquisitions among the tasks that contend for one lock.
    static let mostHolds = Metric("most holds of a task", .count) { $0.holds.max().map(Double.init) ?? .nan }
    /// Fairness under contention: 1 if all tasks got the lock equally often, 0 if one task starved.
    static let share = Metric("fewest to most holds", .count) { fewestHolds.value($0) / max(mostHolds.value($0), 1) }

    // Metrics of one busy lock. A client is served if it got the lock at least once during the turn.
    static let served = Metric("share of clients served", .count) { Double($0.holds.count { $0 > 0 }) / Double($0.holds.count) }
    static let failures = Metric("failed calls", .count) { $0.failures.map(Double.init) ?? .nan }
    static let overlaps = Metric("overlapping holds", .count) { $0.overlaps.map(Double.init) ?? .nan }

    // Metrics of self-extending leases, and of the memory that an unresponsive node costs.
    static let extensions = Metric("extensions", .perSecond, rate.value)
    static let extensionClientCPU = Metric("client CPU/extension", .microseconds, clientCPU.value)
    static let extensionServerCPU = Metric("servers' CPU/extension", .microseconds, serverCPU.value)
    static let memoryPerLease = Metric("memory/lease", .bytes) { $0.memory.map(Double.init) ?? .nan }
    static let memoryBeyondHealthy = Metric("memory beyond healthy", .mebibytes) { $0.memory.map { Double($0) / 1_048_576 } ?? .nan }
}

extension Trial {
    fileprivate func microseconds(_ latency: KeyPath<Sample, Int64>, at percentile: Int) -> Double {
        let sorted = samples.map { $0[keyPath: latency] }.sorted()
        return sorted.isEmpty ? .nan : Double(sorted[(sorted.count - 1) * percentile / 100]) / 1_000
    }

    fileprivate func perCycle(_ cost: Double?) -> Double { cycles == 0 ? .nan : (cost ?? .nan) / Double(cycles) }
}
