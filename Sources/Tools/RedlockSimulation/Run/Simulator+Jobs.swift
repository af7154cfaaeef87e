import Logging
import RedlockCore
import RedlockHistory
import RedlockNodeModel

/// The jobs of a run, and the faults that concern only them.
extension Simulator {
    /// The jobs of a process that starts now; none in a run without jobs.
    func jobs(of process: Int) -> [JobPlan] {
        guard let jobs = options.jobs else { return [] }
        var periodic = jobs.periodic
        if rescheduled.contains(process) { periodic.settings = jobs.changedSchedule }
        var plans = [periodic] + (jobs.cron.map { [$0] } ?? [])
        for index in plans.indices { plans[index].settings.clockError = clockError }
        return plans
    }

    /// The `JobSettings.clockError` of this run.
    private var clockError: Nanoseconds {
        let longestRun = options.hostile + timeToSettle
        let drift = options.gainMax * 2 * (longestRun / 1_000_000)
        let ofFaults = faults.map { fault in
            switch fault.kind {
            case .stepClock: abs(fault.step)
            case .correctClock: fault.lasts / 11
            // Timers do not count the time of a suspension.
            case .suspend: fault.lasts
            default: Int64(0)
            }
        }
        return Nanoseconds(ofFaults.reduce(options.nodeSpread + drift, +))
    }

    /// The logger of a process's client. Only the checkers of jobs read a log.
    func logger(of process: Int) -> Logger {
        guard options.jobs != nil, mutant != .jobWarningsDropped else {
            return Logger(label: "simulation") { _ in SwiftLogNoOpLogHandler() }
        }
        return .jobReports(inPlace: true) { [weak self] report in self?.record(report, process: process) }
    }

    /// Stores a key under the periodic job's name on each node where that is free, as an application or a cron line would.
    func blockJob(by fault: Fault) {
        guard let name = options.jobs?.periodic.name else { return }
        let end = min(now + fault.lasts, options.hostile)
        let ttl = Nanoseconds(end - now).wholeMilliseconds + 1
        for server in servers where server.isUp {
            let wall = server.clock.reading(at: now)
            let key = NodeKey.lock(LockKey(options.keyPrefix(on: server.number) + name))
            guard server.node.entry(key, at: wall) == nil else { continue }
            let wallMs = wall.nanoseconds / 1_000_000
            let cooldown = Cooldown(grantedAtMs: wallMs, endsAtMs: wallMs + ttl, holder: "cron")
            let value = fault.kind == .foreignCooldown ? String(decoding: cooldown.value, as: UTF8.self) : "an application's value"
            _ = server.node.apply(.set(key, .text(value), ttl: ttl), at: wall)
        }
        record(.job(name, .blocked(until: Instant(nanoseconds: end) + clockError + .milliseconds(2))))
    }

    /// Deletes the periodic job's record on all nodes, for `Mutant.jobRecordDeleted`.
    func deleteJobRecord() {
        guard let name = options.jobs?.periodic.name else { return }
        for server in servers {
            let key = LockKey(options.keyPrefix(on: server.number) + "redlock.job:" + name)
            _ = server.node.apply(.delete(.lock(key)), at: server.clock.reading(at: now))
        }
    }

    /// Cancels the calls that take part in jobs, which must then return.
    func endJobs() {
        guard options.jobs != nil else { return }
        for process in processes {
            process.plan { for (_, client) in process.clients.sorted(by: { $0.key < $1.key }) { client.cancel() } }
        }
    }
}
