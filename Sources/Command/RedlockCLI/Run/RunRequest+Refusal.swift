import CommandOutput
import Redlock
import RedlockNode

/// What `redlock run` says when it does not get its lock, or still waits for it.
extension RunRequest {
    /// The failure to report when the lock is taken.
    ///
    /// - Parameter error: the client's `contended` error, if the call throws one.
    func refusal(_ error: RedlockError?, by redlock: Redlock) async -> CommandFailure {
        // Another program's key would block the job for ever, so `--quiet` must not hide it.
        if command.quiet, let error, error.cause == .foreignKey {
            return CommandFailure(command.statusIfHeld, error.message)
        }
        let mayStarve = leavesCooldown || command.resources.count > 1
        guard mayStarve || !command.quiet else { return CommandFailure(status: command.statusIfHeld, messages: []) }
        // The nodes have just refused the lock, so they vote. New connections, which can go only by a server's uptime, may find them
        // paused for a moment longer.
        let locks = await readLocks().map(\.ignoringPauses)
        // Any other lock of a set may have a holder too, even one that got it from this call.
        let refused = locks.first { lock in
            lock.verdict.name != .unknown && lock.resource.utf8.elementsEqual(error?.resource?.utf8 ?? "".utf8)
        }
        var mistakes = mayStarve ? starvingCooldowns(among: locks) : []
        if mistakes.isEmpty, let refused, let mistake = await otherSchedule(blocking: refused, in: redlock) { mistakes = [mistake] }
        if command.quiet || !mistakes.isEmpty { return CommandFailure(status: command.statusIfHeld, messages: mistakes) }
        let end = wait.map {
            command.wait == nil ? "; it waited \($0.text), and --wait changes that" : "; --wait \($0.text) has timed out"
        }
        return CommandFailure(command.statusIfHeld, explain(refused, among: locks, otherwise: error?.message) + (end ?? ""))
    }

    /// Queries the nodes, and describes what a call that still waits is waiting for.
    func explanation() async -> String {
        let locks = await readLocks()
        // A set waits for one lock at a time, and holds others meanwhile. Only its name in a queue tells which one that is.
        let ownName = configuration.holderName?.text
        let awaited = locks.count == 1 ? locks : locks.filter { $0.waiters.contains { $0.name == ownName } }
        return explain(awaited.count == 1 ? awaited[0] : nil, among: locks, otherwise: nil)
    }

    private func readLocks() async -> [LockReading] {
        // An explanation is not worth a long wait.
        var deployment = deployment
        deployment.timeout = deployment.timeout ?? .seconds(1)
        return await NodeConnections(deployment).locks(InspectCommand.locks(of: command.resources, permits: command.permits), .clients)
    }

    /// - Parameters:
    ///   - blocked: the lock that is in the way, if that is known.
    ///   - fallback: the text for when the nodes answer too slowly, or the lock is free by now.
    private func explain(_ blocked: LockReading?, among locks: [LockReading], otherwise fallback: String?) -> String {
        let nesting = isNested ? "; this command was itself started under that lock, so leave this redlock run out" : ""
        if let permits = command.permits {
            let holders = SemaphoreReading(command.resources[0], locks).holderTally
            let taken = permits == 1 ? "the only permit of \(name) is held" : "all \(permits) permits of \(name) are held"
            return "\(taken)\(holders.names.isEmpty ? "" : " (\(holders.list()))")\(nesting)"
        }
        let subject = locks.count == 1 ? "the lock on \(name)" : "one of the locks on \(name)"
        return (blocked?.obstacle(toReader: command.shared) ?? fallback ?? "\(subject) is held by another client") + nesting
    }

    /// Describes the run that blocks `lock`, if a line with another schedule has started it. A line that was copied with its name
    /// is skipped in every period.
    private func otherSchedule(blocking lock: LockReading, in redlock: Redlock) async -> String? {
        guard let period, command.permits == nil, let (record, timeMs) = await redlock.readRecord(ofJob: lock.resource) else { return nil }
        guard let schedule = period.otherSchedule(in: record) else { return nil }
        let job = JobSnapshot(name: lock.resource, record: record, lock: lock, timeMs: timeMs)
        let message =
            "skipped, because \(Escaping.name(lock.resource)) is blocked by a run with another schedule (\(schedule)); "
            + CronPeriod.remedyForTwoJobs
        if record.state == .started, job.isHeldByRecordedRun { return message }
        guard lock.verdict.cooldown != nil, !job.hasUnrecordedRun else { return nil }
        let release = deployment.commandTemplate.command("release", lock.resource, "--force")
        return "\(message); if the schedule has changed, end the cooldown with \(release)"
    }

    // MARK: Cooldowns

    /// Describes the cooldowns that this line has not left in the ordinary way. They would stop the job for hours, or for ever.
    private func starvingCooldowns(among locks: [LockReading]) -> [String] {
        if command.permits == nil, let partial = partialCooldown(among: locks) { return [partial] }
        return overlongCooldowns(among: locks)
    }

    /// Describes a cooldown on only some of the locks, as another job leaves it on a common one.
    ///
    /// Only a free lock is evidence. One that is held may belong to the same line on another machine, in the middle of its release.
    private func partialCooldown(among locks: [LockReading]) -> String? {
        guard let free = locks.first(where: { $0.verdict == .free }) else { return nil }
        for lock in locks {
            let verdict = lock.verdict
            guard let cooldown = verdict.cooldown, case .held(_, _, let left) = verdict, !verdict.hasOverlongCooldown else { continue }
            let name = Escaping.name(lock.resource)
            let release = deployment.commandTemplate.command("release", lock.resource, "--force")
            return "skipped although \(Escaping.name(free.resource)) is free, because \(name) \(cooldown.summary(left: left)); "
                + "if jobs share \(name), let each acquire it in an inner `redlock run`, and end this cooldown with \(release)"
        }
        return nil
    }

    /// Describes the cooldowns that a wrong clock or another schedule has made too long.
    private func overlongCooldowns(among locks: [LockReading]) -> [String] {
        locks.compactMap { lock -> String? in
            guard let cooldown = lock.verdict.cooldown, case .held(_, _, let left?) = lock.verdict else { return nil }
            let summary = "\(Escaping.name(lock.resource)) \(cooldown.summary(left: left))"
            if lock.verdict.hasOverlongCooldown { return summary }
            guard let period, period.isNextStartBlocked(byCooldownOf: left) else { return nil }
            let release = deployment.commandTemplate.command("release", lock.resource, "--force")
            return
                "\(summary), beyond its next start; \(CronPeriod.remedyForTwoJobs); if its schedule has changed, end the cooldown with \(release)"
        }
    }
}
