import Redlock
import RedlockCore
import RedlockHistory

extension SimulationOptions {
    /// The jobs that clients run in place of any other workload.
    struct Jobs: Hashable, Sendable, CustomStringConvertible {
        /// The periodic job as processes first run it.
        var periodic: JobPlan
        /// The schedule that a fault of the kind `deploy` gives it, or takes back.
        var changedSchedule: JobSettings
        /// A second job, which has a cooldown.
        var cron: JobPlan?
        /// What goes wrong at the start of some periods.
        var incidents: [Incident]

        /// Whether a body or a key may stop the periodic job.
        var canStall: Bool { periodic.hangs > 0 || incidents.contains(.foreignKey) || incidents.contains(.foreignCooldown) }

        var description: String {
            func text(_ settings: JobSettings) -> String { "\(settings.period) from \(settings.offset)" }
            return ", a \(periodic.settings.kind.rawValue) job every \(text(periodic.settings))"
                + (incidents.contains(.deployment) ? " or every \(text(changedSchedule))" : "")
                + " that fails in \(periodic.failures) and hangs in \(periodic.hangs) of 16 runs"
                + (periodic.maximumHold.map { " for at most \($0)" } ?? "") + (cron.map { ", a cooldown of \($0.settings.period)" } ?? "")
        }
    }

    /// Replaces these options by those of a run with jobs.
    mutating func runJobs(failingOver: Bool, drawing random: inout PRNG) {
        let second: Int64 = 1_000_000_000
        if failingOver { drawFailoversForJobs(&random) } else { drawPlainNodesForJobs(&random) }
        processes = random.pick([1, 2, 2, 2, 3, 3])
        clients = 1
        resources = 1
        lanes = 1
        usesFamily = false
        inFlightLimit = 4096
        // The checkers allow for these, so they are small enough for a skipped period to show.
        attemptTimeout = second / 2
        gainMax = min(gainMax, random.pick([0, 500, 4_900]))
        nodeSpread = min(nodeSpread, second)
        delayMax = min(delayMax, 10_000_000)
        // The shortest default ttl of a job.
        shortestTTL = second

        // A run is repeated only if its period outlasts the trouble, and a failover takes a pause.
        let period = random.pick(failingOver ? [5, 16, 16, 24] : [2, 5, 16, 16, 24]) * second
        let drawnHostile = hostile
        hostile = max(period * random.between(3, failingOver ? 4 : 5), 20 * second)
        // The leads of heirs' clocks add up, so a longer series of upgrades rightly ends in a pause (F6).
        if deployment.trouble == .upgrades { hostile = drawnHostile }
        faultCount = min(faultCount, random.pick([0, 3, 12]))
        var jobs = Jobs(period: Nanoseconds(period), drawing: &random)
        // A client that connects after a clock step cannot know of it, and an upgrade must meet no other fault.
        if clocksJump || deployment.trouble == .upgrades { jobs.incidents.removeAll { $0 != .foreignKey && $0 != .foreignCooldown } }
        if period >= 16 * second, !clocksJump, random.chance(1, in: 5) { jobs.addLimits(drawing: &random) }
        // Only these runs are steady for long enough to miss a warning.
        if !failingOver, jobs.canStall { hostile += jobs.periodic.longestStall }
        self.jobs = jobs
    }

    private mutating func drawFailoversForJobs(_ random: inout PRNG) {
        // Nothing is promised about a job if these break an assumption.
        repeat { letNodesFailOver(drawing: &random) } while [.flushes, .returningName].contains(deployment.trouble)
    }

    private mutating func drawPlainNodesForJobs(_ random: inout PRNG) {
        self = SimulationOptions(drawing: &random)
        nodes = random.pick([1, 1, 3, 3, 3, 4, 5])
        hasAlias = false
        maxTTL = 4_000_000_000
        retryCap = min(retryCap, maxTTL / 8)
        stallTimeout = max(stallTimeout, 500_000_000)
        if random.chance(2, in: 3) { (spikeEvery, spike) = (0, 0) }
        switch random.below(8) {
        case 0: letClocksJump(drawing: &random)
        case 1: letClocksBeCorrected(drawing: &random)
        default: break
        }
    }
}

extension SimulationOptions.Jobs {
    fileprivate init(period: Nanoseconds, drawing random: inout PRNG) {
        let offset = Nanoseconds.milliseconds(random.between(0, period.wholeMilliseconds - 1))
        let longestRun = random.pick([10_000_000, period.count / 10, period.count / 4])
        periodic = JobPlan("report", JobSettings(.periodic, period: period, offset: offset), longestRun: longestRun)
        periodic.failures = random.pick([0, 0, 2, 8])
        periodic.hangs = random.pick([0, 0, 0, 4])
        if random.chance(1, in: 4) { periodic.maximumHold = max(period / 2, .seconds(2)) }

        changedSchedule = periodic.settings
        switch random.below(4) {
        case 0: changedSchedule.period = max(period / 10, .seconds(1))
        case 1: changedSchedule.period = period * 2
        default: changedSchedule.offset = offset + period / random.pick([20, 4, -20, -4])
        }
        if random.chance(1, in: 3) { cron = JobPlan("cron", JobSettings(.cooldown, period: period), longestRun: longestRun) }
        incidents = Incident.allCases.filter { _ in random.chance(1, in: 3) }
    }

    /// Limits the periodic job. Its `startWithin` is long enough for a run that nothing holds up.
    fileprivate mutating func addLimits(drawing random: inout PRNG) {
        periodic.settings.kind = .limited
        changedSchedule.kind = .limited
        periodic.limits.attempts = random.pick([nil, 1, 2])
        periodic.limits.startWithin = random.pick([nil, (periodic.settings.period * 3 / 4).duration])
    }
}
