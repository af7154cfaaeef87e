import Redlock
import RedlockCore

/// What the nodes store about one job: its record, and the lock of the same name.
struct JobSnapshot: Sendable {
    let name: String
    /// The current record; nil for a job that leaves only a cooldown, and for a name that is no job.
    var record: JobRecord?
    let lock: LockReading
    /// The nodes' time, in milliseconds since 1970.
    let timeMs: Int64
    /// How far the nodes' clocks are apart.
    var clockSpread = Duration.zero
    /// A node that cannot vote and why, if too few can. Only read for a job that should have run.
    var outage: String?
    var strayCooldown: StrayCooldown?

    var exists: Bool { record != nil || lock.verdict.cooldown != nil || strayCooldown != nil }

    var status: JobStatus? { record.map { JobStatus(of: $0, at: timeMs, isLockHeld: isHeldByRecordedRun) } }

    /// Whether the lock's holder is the run that the record describes. After that run's death, somebody else may have taken the
    /// lock, for example to repeat the work by hand.
    var isHeldByRecordedRun: Bool {
        guard let record, lock.verdict.hasHolder else { return false }
        // A record with five fields does not say whose run it is.
        guard let beganAtMs = record.beganAtMs else { return true }
        guard lock.holders.contains(where: { $0.name == record.holder }) else { return false }
        // Several processes may have one name. But a run gets its fencing token before it begins.
        guard let tokenAge = lock.fencingAge else { return true }
        let runAge = Duration.milliseconds(timeMs - beganAtMs)
        return tokenAge + clockSpread + FencingParameters.greatestHintClamp.duration * 2 >= runAge
    }

    /// Whether the cooldown is that of a later run than cron's record describes, as an older command or `--at-least` leaves it.
    var hasUnrecordedRun: Bool {
        guard let cron = record?.cron, let beganAtMs = record?.beganAtMs, let cooldown = lock.verdict.cooldown else { return false }
        // The two times may come from the clocks of different nodes.
        return cooldown.grantedAtMs > beganAtMs + min(cron.periodMs / 2, JobRecord.usualSkewMs)
    }
}

/// A cooldown that was found on fewer nodes than a quorum.
struct StrayCooldown: Sendable {
    let cooldown: Cooldown
    let nodes: NodeShare
    /// Whether a forced release has ended it on the other nodes. Otherwise they have lost it, or never had it.
    var isReleased = false

    /// Returns nil if the job has no such cooldown, or does not depend on it.
    ///
    /// - Parameter cooldowns: what each node has.
    init?(of job: JobSnapshot, among cooldowns: [Cooldown?]) {
        guard job.lock.verdict.name != .held else { return nil }
        // The record alone stops a retired job, and a job of `every`.
        if let record = job.record, record.isRetired || record.cron == nil { return nil }
        guard let latest = cooldowns.compactMap(\.self).max(by: { $0.grantedAtMs < $1.grantedAtMs }) else { return nil }
        // Every cooldown ends on one node after another, because their clocks differ.
        guard latest.endsAtMs > job.timeMs + JobRecord.usualSkewMs else { return nil }
        cooldown = latest
        nodes = NodeShare(cooldowns.count { $0?.grantedAtMs == latest.grantedAtMs }, of: cooldowns.count)
    }
}
