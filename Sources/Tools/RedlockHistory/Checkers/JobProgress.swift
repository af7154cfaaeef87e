import RedlockCore

/// The checkers of the runs that a job has not made.
///
/// A history has true time, and periods follow the nodes' clocks. So these checkers do not place a period, but limit the time without
/// a run: the next period begins at most one period after a run of the previous one began.
extension Checker {
    /// While a process takes part, certainly has a quorum, and nothing else has the job's lock, the job runs soon after it is due.
    static let jobLiveness = Checker("a due job runs", isLiveness: true, needs: [.jobs, timeToRun]) { search, truth in
        guard !search.jobs.isEmpty else { return }
        let strayKeys = strayKeys(in: search.operations, truth)
        for job in search.jobs {
            let obstacles = Intervals(strayKeys + job.blocks + job.runs.map(\.interval))
            for member in job.members {
                for idle in job.steadyTimes(of: member, truth).flatMap(obstacles.gaps) {
                    let deadline = job.deadline(idleSince: idle.lowerBound, member.settings, truth.settings)
                    guard idle.upperBound > deadline else { continue }
                    search.found(
                        "\(job.name) had no run for \(idle.length.milliseconds) ms, although process \(member.process) had a quorum",
                        at: deadline)
                }
            }
        }
    }

    /// While a process takes part and certainly has a quorum, a job does not stay without a completed run and without a warning.
    static let jobReports = Checker("an overdue job is reported", isLiveness: true, needs: [.jobs, timeToReport]) { search, truth in
        for job in search.jobs {
            let memory = JobMemory(of: job, in: search, truth)
            let completedRuns = job.runs.filter(\.isCompleted)
            let completions = Intervals(completedRuns.map { $0.endedAt...$0.endedAt })
            for (index, member) in job.members.enumerated() where member.settings.kind != .cooldown {
                for quiet in job.steadyTimes(of: member, truth).flatMap(completions.gaps) {
                    let deadline = quiet.lowerBound + member.settings.timeToReport + member.settings.patience(truth.settings)
                    guard quiet.upperBound > deadline else { continue }
                    // One warning serves until a completion that the member has seen, which it cannot while a body of its own hangs.
                    let isBusy = job.runs.contains { $0.member == index && $0.beganAt <= quiet.lowerBound && quiet.lowerBound < $0.endedAt }
                    let isFresh = !isBusy && completedRuns.contains { $0.endedAt == quiet.lowerBound && memory.isStored($0) }
                    let since = isFresh ? quiet.lowerBound : .distantPast
                    if job.reports.contains(where: (since...deadline).contains) { continue }
                    search.found("\(job.name) had no completed run for \(quiet.length.milliseconds) ms, and no log said so", at: deadline)
                }
            }
        }
    }

    private static let timeToRun = Need.againstTruth(lack: "no calm time was long enough to miss a run") { search, truth in
        let strayKeys = strayKeys(in: search.operations, truth)
        return search.jobs.contains { job in
            let obstacles = Intervals(strayKeys + job.blocks)
            return job.members.contains { member in
                job.steadyTimes(of: member, truth).flatMap(obstacles.gaps).contains { calm in
                    calm.upperBound > job.deadline(idleSince: calm.lowerBound, member.settings, truth.settings)
                }
            }
        }
    }

    private static let timeToReport = Need.againstTruth(lack: "no calm time was long enough for a job to be overdue") { search, truth in
        search.jobs.contains { job in
            job.members.contains { member in
                let limit = member.settings.timeToReport + member.settings.patience(truth.settings)
                return member.settings.kind != .cooldown && job.steadyTimes(of: member, truth).contains { $0.length > limit }
            }
        }
    }

    /// When an outage, or a process that stopped or went on, may have left a key. The others must run the job while it stays away.
    private static func strayKeys(in operations: [Operation], _ truth: GroundTruth) -> [Intervals.Interval] {
        let settings = truth.settings
        // How long a client that shuts down waits for its holders.
        let grace = Nanoseconds.seconds(5)
        let ofProcesses: [Intervals.Interval] = operations.withoutJitter(settings).compactMap { operation in
            switch operation.what {
            case .paused, .resumed, .died: operation.at...operation.at + settings.keyLifetime
            case .shutsDown: operation.at...operation.at + grace + settings.keyLifetime
            default: nil
            }
        }
        return truth.lastingAvailability.strayKeysOfOutages.all + ofProcesses
    }
}

extension Job {
    /// When a member certainly had a quorum, and no other schedule had a say.
    fileprivate func steadyTimes(of member: Member, _ truth: GroundTruth) -> [Intervals.Interval] {
        let otherSchedules = members.filter { $0.settings != member.settings }.map { other in
            other.interval.extended(by: other.settings.period + member.settings.period + other.settings.clockError)
        }
        return Intervals(truth.lastingAvailability[member.process].doubts.all + otherSchedules).gaps(in: member.interval)
    }

    /// When a run must have begun, if none has been under way since `start`.
    fileprivate func deadline(idleSince start: Instant, _ settings: JobSettings, _ run: RunSettings) -> Instant {
        latestDueTime(idleSince: start, settings) + settings.patience(run)
    }

    /// When the job is due at the latest, if no run has been under way since `start`.
    ///
    /// An attempt may have failed until then, even one whose body never began. That costs a backoff of up to a quarter of a period,
    /// and the grace. The grace does not count the reads between its sleeps, so it may take twice as long.
    private func latestDueTime(idleSince start: Instant, _ settings: JobSettings) -> Instant {
        let retry = start + min(settings.period / 4 + settings.grace * 2, settings.period)
        switch settings.kind {
        case .periodic:
            let completed = runs[..<runs.partitionPoint { $0.beganAt > start }].last(where: \.isCompleted)
            return max(retry, (completed?.beganAt ?? .distantPast) + settings.period)
        case .limited: return start + settings.period
        case .cooldown: return retry + settings.period
        }
    }
}

extension JobSettings {
    /// How long after a completion the job is overdue at the latest: the next run begins as late as is tolerated, and hangs.
    fileprivate var timeToReport: Nanoseconds { period + max(period, overdueTolerance + period / 2) + overdueTolerance + .seconds(2) }

    /// How long after its due time a job may begin: the errors of the clocks, three polls, the time to take the lock, and some reads
    /// that each wait a second for a silent node.
    fileprivate func patience(_ settings: RunSettings) -> Nanoseconds {
        clockError + period / 50 + period / 20 * 3 + settings.overtime + .seconds(5)
    }
}
