import RedlockCore
import RedlockHistory

/// Faults that are aimed at a job: they begin while a run is likely to be under way, or has just ended.
enum Incident: Hashable, Sendable, CaseIterable {
    /// A quorum of the nodes, or all, are out for up to a period, and for longer than a lock lasts.
    case outage
    /// All nodes lose their data, and a process is replaced by one that knows of no run.
    case amnesia
    /// One process dies, is paused or is cut off for up to two periods.
    case absence
    case foreignKey, foreignCooldown
    /// One process after the other gets the other schedule.
    case deployment
}

extension Fault {
    /// The faults of a run's incidents.
    static func incidents(of jobs: SimulationOptions.Jobs, _ options: SimulationOptions, drawing random: inout PRNG) -> [Fault] {
        guard !jobs.incidents.isEmpty else { return [] }
        let period = jobs.periodic.settings.period.count
        let firstPeriodStart = period - (Simulator.epoch - jobs.periodic.settings.offset.count) % period
        var faults: [Fault] = []
        for _ in 0...random.below(3) {
            let periodStart = firstPeriodStart + period * random.between(0, options.hostile / period - 2)
            let at = periodStart + random.between(0, jobs.periodic.longestRun * random.pick([1, 2]))
            faults += self.faults(of: random.pick(jobs.incidents), at: at, in: jobs.periodic, options, drawing: &random)
        }
        return faults
    }

    private static func faults(
        of incident: Incident, at: Int64, in job: JobPlan, _ options: SimulationOptions, drawing random: inout PRNG
    ) -> [Fault] {
        let period = job.settings.period.count
        let process = random.below(options.processes)
        func fault(_ kind: Kind, lasts: Int64, node: Int = 0) -> Fault {
            Fault(kind: kind, at: at, lasts: lasts, process: process, node: node)
        }
        switch incident {
        case .outage:
            let kind: Kind = random.pick([.freeze, .freeze, .isolateNode, .crash, .complain])
            let lasts = random.between(period / 8, min(period, options.maxTTL * 2))
            let count = random.pick([Quorum(nodes: options.nodes).needed, options.nodes])
            return (0..<count).map { fault(kind, lasts: lasts, node: $0) }
        case .amnesia:
            return [
                fault(.powerCut, lasts: random.between(1_000_000, period / 8)), fault(.kill, lasts: random.between(1_000_000, period / 2)),
            ]
        case .absence:
            var absence = fault(random.pick([.kill, .pause, .isolateProcess]), lasts: random.between(period / 4, period * 2))
            // Requests that are held up arrive late.
            absence.direction = random.pick([.both, .toNode])
            return [absence]
        case .foreignKey, .foreignCooldown:
            return [fault(incident == .foreignKey ? .foreignKey : .foreignCooldown, lasts: random.between(period / 2, job.longestStall))]
        case .deployment:
            let step = random.between(0, period)
            return (0..<options.processes).map { process in
                Fault(
                    kind: .deploy, at: at + step * Int64(process), lasts: random.between(1_000_000, 500_000_000), process: process, node: 0)
            }
        }
    }
}
