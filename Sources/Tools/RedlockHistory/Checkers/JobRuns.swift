import RedlockCore

/// The checkers of the runs that a job has made.
extension Checker {
    /// With how many earlier runs each run is compared, so that a long history takes linear time.
    private static let comparedRuns = 16

    /// A run begins only after every other one has ended or was cancelled, unless one of the two processes was frozen.
    ///
    /// - Parameter margin: how long a process needs after a freeze to cancel a body.
    static func jobExclusion(margin: Nanoseconds) -> Checker {
        // Cancellation handlers run on another thread, which takes a moment even in the simulator.
        let grace = max(margin, .milliseconds(1))
        let promptRun = Need(lack: "no run began in a process without a stall") { search in
            let pauses = Pauses(search.history, grace: grace)
            return search.jobs.contains { job in
                job.runs.contains { !pauses.overlap(from: $0.beganAt, until: $0.beganAt, of: job.members[$0.member].process) }
            }
        }
        return Checker("job runs never overlap", needs: [.jobs, promptRun]) { search in
            let pauses = Pauses(search.history, grace: grace)
            for job in search.jobs {
                for (index, run) in job.runs.enumerated() {
                    for other in job.runs[..<index].suffix(comparedRuns) where other.cancelledAt ?? other.endedAt > run.beganAt {
                        let processes = [other, run].map { job.members[$0.member].process }
                        if processes.contains(where: { pauses.overlap(from: run.beganAt, until: run.beganAt, of: $0) }) { continue }
                        search.found(
                            "run \(run.id) of \(job.name) began while run \(other.id) was under way, and not cancelled", at: run.beganAt,
                            other.id, run.id)
                    }
                }
            }
        }
    }

    /// No run begins in a period that has a completed run, or within the cooldown of another run, without a cause (`JobMemory`).
    static let jobRepetition = Checker("a repeated run has a cause", needs: [.jobs, completedRun]) { search, truth in
        for job in search.jobs {
            let memory = JobMemory(of: job, in: search, truth)
            for (index, run) in job.runs.enumerated() {
                for other in job.runs[..<index].suffix(comparedRuns).reversed() where job.isRepetition(run, of: other) {
                    guard let reason = memory.reasonToKnow(other, at: run) else { continue }
                    search.found(
                        "run \(run.id) of \(job.name) repeated run \(other.id), although \(reason)", at: run.beganAt, other.id, run.id)
                    break
                }
            }
        }
    }

    /// A run reports no more missed periods than have passed since a completed run that the nodes have stored.
    static let missedPeriods = Checker("missed periods were missed", isLiveness: true, needs: [.jobs, storedRun]) { search, truth in
        for job in search.jobs {
            let memory = JobMemory(of: job, in: search, truth)
            for (index, run) in job.runs.enumerated() where run.missedPeriods > 0 {
                let known = latestStoredRun(of: job, before: index, memory)
                guard let known, run.missedPeriods > job.mostPeriods(between: known, and: run) else { continue }
                search.found(
                    "run \(run.id) of \(job.name) reported \(run.missedPeriods) missed periods, but fewer had passed since run \(known.id)",
                    at: run.beganAt, known.id, run.id)
            }
        }
    }

    /// A run reports a missed period if the period before its own has no completed run, and the nodes have stored an earlier one.
    ///
    /// The exact number is not judged. It counts from the latest attempt, and a history lacks the attempts whose body never began.
    static let reportedPeriods = Checker("missed periods are reported", isLiveness: true, needs: [.jobs, oneSchedule]) { search, truth in
        for job in search.jobs {
            guard let period = job.onlyPeriod else { continue }
            let memory = JobMemory(of: job, in: search, truth)
            var latestCompletedStart = Nanoseconds.zero
            for (index, run) in job.runs.enumerated() {
                let followsMissedPeriod = run.periodStart - latestCompletedStart > period
                if run.isCompleted { latestCompletedStart = max(latestCompletedStart, run.periodStart) }
                guard followsMissedPeriod, run.missedPeriods == 0, latestStoredRun(of: job, before: index, memory) != nil else { continue }
                search.found(
                    "run \(run.id) of \(job.name) reported no missed period, but the period before its own had no completed run",
                    at: run.beganAt, run.id)
            }
        }
    }

    private static let oneSchedule = Need.againstTruth(lack: "no job kept its schedule and had a run after a stored one") { search, truth in
        search.jobs.contains { $0.onlyPeriod != nil && hasRunAfterStoredOne($0, in: search, truth) }
    }

    private static let completedRun = Need(lack: "no run of a periodic job was completed") { search in
        search.jobs.contains { job in job.runs.contains { $0.isCompleted && job.members[$0.member].settings.kind != .cooldown } }
    }

    private static let storedRun = Need.againstTruth(lack: "no run followed one that the nodes certainly had") { search, truth in
        search.jobs.contains { hasRunAfterStoredOne($0, in: search, truth) }
    }

    private static func hasRunAfterStoredOne(_ job: Job, in search: Search, _ truth: GroundTruth) -> Bool {
        let memory = JobMemory(of: job, in: search, truth)
        return job.runs.indices.contains { latestStoredRun(of: job, before: $0, memory) != nil }
    }

    private static func latestStoredRun(of job: Job, before index: Int, _ memory: JobMemory) -> Job.Run? {
        job.runs[..<index].suffix(comparedRuns).last { $0.isCompleted && memory.isOnNodes($0, at: job.runs[index]) }
    }
}

extension Job {
    /// The length of the job's periods; nil if it has a cooldown instead, or if its schedule has changed.
    fileprivate var onlyPeriod: Nanoseconds? {
        guard schedules.count == 1, let only = schedules.first, only.kind != .cooldown else { return nil }
        return only.period
    }

    /// Whether `run` does the work that `earlier` has done.
    fileprivate func isRepetition(_ run: Run, of earlier: Run) -> Bool {
        let old = members[earlier.member].settings
        if old.kind == .cooldown {
            // A cooldown counts from the grant, which may come a moment before the body.
            return run.beganAt < earlier.beganAt + old.period * 9 / 10 - old.clockError
        }
        // A period of another schedule is a new one only if it begins well after the completed one.
        // A retry keeps the period of the failed attempt, so either run may have that of any schedule.
        let shortestPeriod = schedules.map(\.period).min() ?? old.period
        return earlier.isCompleted && run.periodStart - earlier.periodStart < shortestPeriod / 2
    }

    /// How many periods lie between two runs. If the schedule has changed, each one counts from when it was first deployed.
    fileprivate func mostPeriods(between earlier: Run, and later: Run) -> Int {
        func count(_ span: Nanoseconds, _ settings: JobSettings) -> Int { Int(max(span.count / max(settings.period.count, 1), 0)) }
        if schedules.count == 1, let only = schedules.first { return count(later.periodStart - earlier.periodStart - only.period, only) }
        return schedules.reduce(0) { sum, settings in
            let deployedAt = members.first { $0.settings == settings }?.joinedAt ?? earlier.beganAt
            return sum + 1 + count((later.beganAt - max(deployedAt, earlier.beganAt)) * 101 / 100 + settings.clockError, settings)
        }
    }
}
