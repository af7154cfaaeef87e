import RedlockCore
import RedlockHistory
import RedlockSimulation

extension ClientPlan {
    /// What the name of each job begins with.
    static let jobPrefix = "job/"
    /// The job whose period is so short that the harness can wait for its next run.
    static let frequentJob = jobPrefix + "frequent"

    /// How many jobs have a period that outlasts a failover and its pause, so that a run could be repeated in it. Their periods begin
    /// one after the other, so one of them has always just run.
    private static let slowJobCount: Int64 = 6

    /// The jobs in which the client takes part.
    var jobs: [JobPlan] {
        guard runsJobs else { return [] }
        func job(_ name: String, _ kind: JobSettings.Kind, every period: Nanoseconds, from offset: Nanoseconds = .zero) -> JobPlan {
            // The faults `skew` and `fast` make the nodes' clocks wrong by about a second.
            JobPlan(name, JobSettings(kind, period: period, offset: offset, clockError: .seconds(2)), longestRun: period.count / 8)
        }
        let spacing = max(Nanoseconds(maxTTL), .seconds(4))
        let slowJobs = (0..<Self.slowJobCount).map { number in
            job(Self.jobPrefix + "slow-\(number)", .periodic, every: spacing * Self.slowJobCount, from: spacing * number)
        }
        return slowJobs + [
            job(Self.frequentJob, .periodic, every: .seconds(2)), job(Self.jobPrefix + "cron", .cooldown, every: spacing * 2),
        ]
    }
}
