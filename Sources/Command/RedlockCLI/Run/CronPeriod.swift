import ArgumentParser
import CommandOutput
import Foundation
import Redlock

/// The periods of `--once-per` and `--at`: the times at which cron starts a job on this machine. Pure.
///
/// A cooldown that ends a fixed span after the grant reaches into the next period whenever a run is late. This one ends
/// shortly before the next start, however late the run was. With `--once-per 24h --at 02:00`, runs at 02:00 and at 14:00
/// both keep the lock until 00:48.
///
/// The times are local and by this machine's clock, like cron's, so no difference to the nodes' clocks matters.
struct CronPeriod: Sendable, Hashable {
    let length: Duration
    /// The time from midnight to one of the starts.
    private let start: Duration
    /// Whether `--at` is given. Without it, cron may start an hourly job at any minute.
    private let isStartKnown: Bool

    static let remedyForTwoJobs = "if two jobs have this name, give each its own name"

    private static let day = Duration.seconds(86_400)

    /// Validates the two options. Returns nil without `--once-per`.
    init?(oncePer length: Duration?, at time: String?) throws {
        guard let length else {
            try require(time == nil, "--at works only with --once-per; add for example --once-per 24h")
            return nil
        }
        try require(
            length >= .seconds(1) && Self.day.milliseconds % length.milliseconds == 0,
            "--once-per is \(length.text); it must be 1s or more, and divide a day, as 5m, 1h and 24h do; "
                + "write 24h for a weekly or monthly job, too")
        try require(
            time != nil || length <= .seconds(3600),
            "--once-per \(length.text) needs the time at which cron starts the job; add for example --at 02:00")
        self.length = length
        isStartKnown = time != nil
        start = try Self.sinceMidnight(time ?? "00:00")
    }

    private static func sinceMidnight(_ text: String) throws -> Duration {
        guard let match = text.wholeMatch(of: /([01]?[0-9]|2[0-3]):([0-5][0-9])/), let hours = Int(match.1), let minutes = Int(match.2)
        else { throw ValidationError("--at is not a time of day; write 00:00 to 23:59, for example 02:00") }
        return .seconds(hours * 3600 + minutes * 60)
    }

    /// How long before a start its period begins. That allows for a machine whose clock is ahead, and with 24 hours also
    /// for the day that summer time shortens by one.
    private var lead: Duration { length / 20 }

    /// How long the period lasts that contains a time, which is given since 1970-01-01 00:00 in local time.
    func remainder(atLocalTime time: Duration) -> Duration {
        let elapsedMs = (time + lead - start + Self.day).milliseconds % length.milliseconds
        return length - .milliseconds(elapsedMs)
    }

    /// How long the period lasts that contains a time since 1970-01-01 00:00 UTC. An hour that summer time skips does not count.
    func remainder(at time: Duration, utcOffset: (Duration) -> Duration = CronPeriod.utcOffset(at:)) -> Duration {
        let onWallClock = remainder(atLocalTime: time + utcOffset(time))
        let laterOffset = utcOffset(time + onWallClock)
        guard laterOffset > utcOffset(time) else { return onWallClock }
        return min(onWallClock, remainder(atLocalTime: time + laterOffset))
    }

    /// How long the lock stays taken after a run that begins at a time since 1970-01-01 00:00 UTC.
    ///
    /// Without `--at`, a start may be anywhere in its period, so a run near the boundary may be late or early. Its cooldown must
    /// neither end at once, nor reach the next start.
    func cooldown(at time: Duration, utcOffset: (Duration) -> Duration = CronPeriod.utcOffset(at:)) -> Duration {
        let remainder = remainder(at: time, utcOffset: utcOffset)
        return isStartKnown ? remainder : min(max(remainder, length / 2), length - lead)
    }

    /// Whether a completed run makes a start at `time` needless, even if the nodes lack its cooldown.
    func isSatisfied(by run: CronRun.Completion, at time: Duration, utcOffset: (Duration) -> Duration = CronPeriod.utcOffset(at:)) -> Bool {
        let began = Duration.milliseconds(run.beganAtMs)
        // A machine that has waited for the cooldown to expire must run, although its estimate of the nodes' time isn't exact.
        let isInCooldown = time + min(lead, .seconds(1)) < began + cooldown(at: began, utcOffset: utcOffset)
        // The run of another cron schedule says nothing about this one's periods.
        if let periodMs = run.cronPeriodMs { return periodMs == length.milliseconds && isInCooldown }
        // `every` has periods of its own. One that is about to end may have ended by a correct clock. A longer one must not
        // block the shorter schedule that has replaced it.
        let periodEnd = min(.milliseconds(run.periodEndMs), began + length)
        return time + (isInCooldown ? .zero : lead) < periodEnd
    }

    /// The period and the next start for a run that begins at a time since 1970-01-01 00:00 UTC.
    func schedule(at time: Duration, utcOffset: (Duration) -> Duration = CronPeriod.utcOffset(at:)) -> CronSchedule {
        let end = time + remainder(atLocalTime: time + utcOffset(time)) + lead
        let usualStart = isStartKnown ? end : max(end, time + length)
        let clockChange = utcOffset(usualStart) - utcOffset(time)
        // Crons differ in what they do about a start that summer time skips, so that one gets the length of the gap on top.
        let isSkipped = utcOffset(usualStart - clockChange) != utcOffset(usualStart)
        let nextStart = isSkipped ? usualStart + clockChange : usualStart - clockChange
        let period = JobPeriod(startMs: end.milliseconds - length.milliseconds, endMs: end.milliseconds)
        let localStart = JobRecord.CronStart(sinceMidnightMs: start.milliseconds, utcOffsetMs: utcOffset(time).milliseconds)
        return CronSchedule(period: period, nextStartMs: nextStart.milliseconds, start: isStartKnown ? localStart : nil)
    }

    /// Whether a run that began at `time` was started by a line with another `--at`, which means other instants than this one.
    ///
    /// No clock is compared, so a machine whose clock is wrong doesn't look like another line.
    func hasOtherStarts(
        than other: JobRecord.CronStart?, at time: Duration, utcOffset: (Duration) -> Duration = CronPeriod.utcOffset(at:)
    ) -> Bool {
        guard isStartKnown, let other else { return false }
        let distanceMs = start.milliseconds - other.sinceMidnightMs
        let zoneDistanceMs = utcOffset(time).milliseconds - other.utcOffsetMs
        // One crontab may be installed in several zones. And two zones may not have summer time on the same days.
        let harmlessMs = zoneDistanceMs == 0 ? [0] : [0, zoneDistanceMs, zoneDistanceMs - 3_600_000, zoneDistanceMs + 3_600_000]
        return !harmlessMs.contains { (distanceMs - $0).isMultiple(of: length.milliseconds) }
    }

    /// Describes the schedule of a job's recorded run; nil unless it is known to differ from this one.
    func otherSchedule(in record: JobRecord, utcOffset: (Duration) -> Duration = CronPeriod.utcOffset(at:)) -> String? {
        guard let cron = record.cron, let beganAtMs = record.beganAtMs else { return nil }
        let hasOtherStarts = hasOtherStarts(than: cron.start, at: .milliseconds(beganAtMs), utcOffset: utcOffset)
        guard hasOtherStarts || cron.periodMs != length.milliseconds else { return nil }
        let minutes = cron.start.map { Int($0.sinceMidnightMs / 60_000) }
        let time = minutes.map { String(format: ", --at %02d:%02d", $0 / 60, $0 % 60) } ?? ""
        return "period \(Duration.milliseconds(cron.periodMs).text)\(time)"
    }

    /// Whether a cooldown that has refused one start will also refuse the next. This schedule never leaves such a one, whatever
    /// the time zone does.
    func isNextStartBlocked(byCooldownOf left: Duration) -> Bool { left > length }

    /// How far this machine's time zone is ahead of UTC at a time since 1970.
    static func utcOffset(at time: Duration) -> Duration {
        var seconds = time_t(time.components.seconds)
        var fields = tm()
        tzset()
        localtime_r(&seconds, &fields)
        return .seconds(fields.tm_gmtoff)
    }
}
