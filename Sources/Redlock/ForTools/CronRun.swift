import RedlockCore

/// Keeps a job's record for one run of `redlock run --once-per`, whose caller holds the job's lock.
///
/// The cooldown, which all versions respect, prevents a second run. The record does so too if the nodes lack the cooldown, but
/// a job runs even if the nodes refuse its record.
package struct CronRun: Sendable {
    /// A completed run of the job. Times are in milliseconds since 1970, by this machine's clock.
    package struct Completion: Hashable, Sendable {
        package var beganAtMs: Int64
        package var periodEndMs: Int64
        /// The value of `--once-per`; nil for a run of `every`.
        package var cronPeriodMs: Int64?
        package var holder: String?
        package var start: JobRecord.CronStart?
    }

    private static let retryInterval = Nanoseconds.milliseconds(250)
    /// How often the record is tried while a quorum votes. Waiting longer would not bring a missing permission.
    private static let triesWithQuorum = 3

    package let name: String
    /// Why the nodes may lack the latest news of this run; nil if a quorum has it.
    package private(set) var fault: String?

    private let runtime: ClientRuntime
    private let schedule: CronSchedule
    private let began: (instant: Instant, machineTimeMs: Int64)
    private var ended: (instant: Instant, exitStatus: Int?)?
    private var store: JobStore
    private var attempt: JobRecord?

    /// - Parameter machineTimeMs: The time now, by the clock that `schedule` follows.
    package init(of name: String, on schedule: CronSchedule, machineTimeMs: Int64, in redlock: Redlock) throws(RedlockError) {
        self.name = name
        runtime = redlock.runtime
        self.schedule = schedule
        began = (runtime.now, machineTimeMs)
        store = JobStore(of: try redlock.acquirer.request(name, ttl: nil, .extending), in: runtime) { _, _ in true }
    }

    /// Whether the nodes may have been told that this run has begun.
    package var hasBegun: Bool { attempt != nil }

    /// Reads whether an operator has retired the job. A retired job of `every` does not count: cron may have replaced it.
    package mutating func isRetired() async -> Bool {
        try? await store.refresh()
        return store.record?.isRetired == true && store.record?.cron != nil
    }

    /// Whether the stored record is retired, so that no run is written to it.
    package var hasRetiredRecord: Bool { store.record?.isRetired == true }

    /// The latest run as `isRetired` has read it, if that has completed and no operator has reopened its period.
    package var completion: Completion? {
        guard let record = store.record, record.isClosed(at: store.timeMs), let period = record.period else { return nil }
        let skewMs = timeMs(at: began.instant) - began.machineTimeMs
        return Completion(
            beganAtMs: (record.beganAtMs ?? period.startMs) - skewMs, periodEndMs: period.endMs - skewMs,
            cronPeriodMs: record.cron?.periodMs, holder: record.holder, start: record.cron?.start)
    }

    /// Tries once to store that the run has begun.
    package mutating func begin() async { await write() }

    /// Tries once to store how the run has ended.
    ///
    /// - Parameter exitStatus: nil if the run has failed for another reason than its status.
    package mutating func end(exitStatus: Int?) async {
        ended = (runtime.now, exitStatus)
        await write()
    }

    /// Tries again to store the outcome, in an outage until `limit` after the end of the run.
    package mutating func retry(within limit: Duration) async {
        guard let ended else { return }
        let giveUpAt = ended.instant + Nanoseconds(limit)
        var triesLeft = Self.triesWithQuorum
        while fault != nil, triesLeft > 0, runtime.now < giveUpAt, !Task.isCancelled, !runtime.isClosed {
            await runtime.sleep(until: runtime.now + Self.retryInterval)
            if runtime.outage == nil { triesLeft -= 1 }
            await write()
        }
    }

    private mutating func write() async {
        do throws(JobStore.NoQuorum) {
            if !store.knowsTime { try await store.refresh() }
            attempt = attempt ?? makeAttempt()
            if let attempt {
                let outcome = ended.map { schedule.outcome(of: attempt, exitStatus: $0.exitStatus, at: timeMs(at: $0.instant)) }
                try await store.write(outcome ?? attempt)
            }
            fault = nil
        } catch {
            fault = error.reason
        }
    }

    /// The record of this run's start; nil if the stored record must stay, because it is retired or tells of a later run.
    private func makeAttempt() -> JobRecord? {
        let beganAtMs = timeMs(at: began.instant)
        if let stored = store.record {
            let isLater = ended != nil && stored.beganAtMs ?? .min > beganAtMs
            if stored.isRetired || isLater { return nil }
        }
        var attempt = schedule.shifted(by: beganAtMs - began.machineTimeMs).attempt(after: store.record, at: beganAtMs)
        attempt.holder = runtime.configuration.settings.holderName?.text
        return attempt
    }

    /// The nodes' time at an instant of the client's clock.
    private func timeMs(at instant: Instant) -> Int64 { store.timeMs - (runtime.now - instant).wholeMilliseconds }
}

extension Redlock {
    /// Reads the record of a job whose lock another client has, and the nodes' time. Returns nil if no record can be read.
    package func readRecord(ofJob name: String) async -> (record: JobRecord, timeMs: Int64)? {
        guard let request = try? acquirer.request(name, ttl: nil, .extending) else { return nil }
        var store = JobStore(of: request, in: runtime) { _, _ in true }
        try? await store.refresh()
        return store.record.map { ($0, store.timeMs) }
    }
}
