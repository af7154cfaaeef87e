import RedlockCore

/// One job, gathered from the operations on it.
struct Job {
    /// One process's time in the job. The successor of a process is another member, because it remembers nothing.
    struct Member {
        let process: Int
        let settings: JobSettings
        let joinedAt: Instant
        var leftAt: Instant

        var interval: Intervals.Interval { joinedAt...leftAt }
    }

    struct Run {
        let id: Int
        /// The index of the member that made the run.
        let member: Int
        let beganAt: Instant
        let periodStart: Nanoseconds
        let missedPeriods: Int
        var cancelledAt: Instant?
        /// When the body ended or its process died; otherwise the end of the history.
        var endedAt: Instant
        var isCompleted = false

        var interval: Intervals.Interval { beganAt...endedAt }
    }

    let name: String
    private(set) var members: [Member] = []
    /// The different settings of the members.
    private(set) var schedules: Set<JobSettings> = []
    /// The runs in the order in which they began.
    private(set) var runs: [Run] = []
    private(set) var reports: [Instant] = []
    /// When a key that belongs to no run had the job's name.
    private(set) var blocks: [Intervals.Interval] = []

    /// The index of each process's latest member, and of each run that has not ended.
    private var latestMembers: [Int: Int] = [:]
    private var openRuns: [Int: Int] = [:]

    /// All jobs of a history, up to its first flush or broken assumption. A job's record never expires, so these may matter for good.
    /// But a fault that is recorded as `Impairment.failingOver` is a loss of data with a known end, which jobs must get over.
    static func all(in operations: [Operation]) -> [Job] {
        let failovers = operations.lazy.filter { if case .impaired(_, _, .failingOver) = $0.what { true } else { false } }
        let judged = operations.prefix { operation in
            if case .outside = operation.what { failovers.contains { $0.at == operation.at } } else { operation.what != .flushed }
        }
        guard let end = judged.last?.at else { return [] }
        var jobs: [Job] = []
        for operation in judged {
            if case .job(let name, let event) = operation.what {
                let index = jobs.firstIndex { $0.name == name } ?? jobs.count
                if index == jobs.count { jobs.append(Job(name: name)) }
                jobs[index].apply(event, in: operation, end: max(end, operation.at))
            } else if operation.what == .died || operation.what == .shutsDown {
                for index in jobs.indices { jobs[index].endProcess(in: operation) }
            }
        }
        return jobs
    }

    private init(name: String) { self.name = name }

    private mutating func apply(_ event: JobEvent, in operation: Operation, end: Instant) {
        switch event {
        case .joins(let settings):
            schedules.insert(settings)
            latestMembers[operation.process] = members.count
            members.append(Member(process: operation.process, settings: settings, joinedAt: operation.at, leftAt: end))
        case .leaves:
            leave(in: operation)
        case .began(let periodStartMs, let missedPeriods):
            guard let member = latestMembers[operation.process] else { return }
            openRuns[operation.lease] = runs.count
            runs.append(
                Run(
                    id: operation.lease, member: member, beganAt: operation.at, periodStart: .milliseconds(periodStartMs),
                    missedPeriods: missedPeriods, endedAt: end))
        case .cancelled:
            if let run = openRuns[operation.lease] { runs[run].cancelledAt = runs[run].cancelledAt ?? operation.at }
        case .completed, .failed:
            guard let run = openRuns.removeValue(forKey: operation.lease) else { return }
            runs[run].endedAt = max(operation.at, runs[run].beganAt)
            runs[run].isCompleted = event == .completed && runs[run].cancelledAt == nil
        case .reported:
            reports.append(operation.at)
        case .blocked(let until):
            blocks.append(operation.at...max(until, operation.at))
        }
    }

    private mutating func leave(in operation: Operation) {
        guard let member = latestMembers[operation.process] else { return }
        members[member].leftAt = operation.at.clamped(to: members[member].interval)
    }

    private mutating func endProcess(in operation: Operation) {
        leave(in: operation)
        guard operation.what == .died else { return }
        for (id, run) in openRuns where members[runs[run].member].process == operation.process {
            runs[run].endedAt = max(operation.at, runs[run].beganAt)
            openRuns[id] = nil
        }
    }
}

extension Instant {
    fileprivate func clamped(to interval: Intervals.Interval) -> Instant { min(max(self, interval.lowerBound), interval.upperBound) }
}
