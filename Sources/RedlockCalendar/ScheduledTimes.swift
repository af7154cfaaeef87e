import Foundation
import Redlock

/// The instants of a valid `CalendarSchedule`.
///
/// **Problem.** All processes must cut time into the same periods, from whichever instant they ask. The answers of
/// `Calendar.nextDate(after:matching:)` depend on where and in which direction it starts if a time is skipped or repeated.
///
/// **Idea.** Each scheduled day has exactly one instant, which `ZoneRules` derives from the day and the time alone.
/// A period reaches from one such instant to the next, so periods have no gap and no overlap. Days are counted in UTC, which has
/// no changes, and a *day* below is the UTC instant with the local date.
///
/// **Example.** Berlin has 02:30 twice on 2027-10-31. That day's instant is the first, 00:30 UTC. So the second, 01:30 UTC, is in
/// the period that began an hour earlier.
struct ScheduledTimes: Sendable {
    /// The years 1970 to 9999.
    static let supportedDates = Date(timeIntervalSince1970: 0)..<Date(timeIntervalSince1970: 253_402_300_800)

    /// The days around an instant that are searched for its period: a month, and a margin for any zone's offset from UTC.
    private static let searchedDays = 35
    /// How many days a day's instant can be from that day in UTC, at most.
    private static let marginDays = 2

    private let days: CalendarSchedule.Days
    private let hour: Int
    private let minute: Int
    private let zone: ZoneRules
    private let utc = Calendar.utc

    /// Validates a schedule. An error names `job`, if there is one.
    init(_ schedule: CalendarSchedule, of job: String? = nil) throws(RedlockError) {
        func invalid(_ message: String) -> RedlockError { RedlockError(.invalidConfiguration, message, resource: job) }

        guard let time = schedule.time.wholeMatch(of: /([01]?[0-9]|2[0-3]):([0-5][0-9])/), let hour = Int(time.1), let minute = Int(time.2)
        else {
            throw invalid("the time of a schedule is \(Self.quoted(schedule.time)); write hours and minutes, from \"00:00\" to \"23:59\"")
        }
        do {
            zone = try ZoneRules(named: schedule.timeZone)
        } catch {
            throw invalid("the time zone \(Self.quoted(schedule.timeZone)) \(error.explanation)")
        }
        if case .ofMonth(let day) = schedule.days, !(1...31).contains(day) {
            throw invalid("a schedule is for day \(day) of the month; write 1 to 31, where 31 is the last day of every month")
        }
        if schedule.days == .ofWeek([]) { throw invalid("a weekly schedule has no day; name at least one, such as [.monday]") }

        days = schedule.days
        self.hour = hour
        self.minute = minute
    }

    /// The period that contains `date`, which must be near `supportedDates`.
    func period(containing date: Date) -> Range<Date> {
        let earlier = instants(from: date, daysAway: stride(from: Self.marginDays, through: -Self.searchedDays, by: -1))
        let later = instants(from: date, daysAway: stride(from: -Self.marginDays, through: Self.searchedDays, by: 1))
        // Every schedule has an instant in each month, so both searches succeed.
        let start = earlier.first { $0 <= date } ?? .distantPast
        let end = later.first { $0 > date } ?? .distantFuture
        return start..<end
    }

    /// The instants of those days that are scheduled, computed on demand.
    private func instants(from date: Date, daysAway: StrideThrough<Int>) -> some Sequence<Date> {
        let today = utc.startOfDay(for: date)
        return daysAway.lazy.compactMap { utc.date(byAdding: .day, value: $0, to: today).flatMap(instant(on:)) }
    }

    /// The instant at which the job is due on `day`; nil if that is not a scheduled day.
    private func instant(on day: Date) -> Date? {
        guard isScheduled(day) else { return nil }
        return zone.instant(ofLocalTime: day + TimeInterval(hour * 3_600 + minute * 60))
    }

    private func isScheduled(_ day: Date) -> Bool {
        switch days {
        case .all:
            return true
        case .ofWeek(let weekdays):
            return weekdays.contains { $0.rawValue == utc.component(.weekday, from: day) }
        case .ofMonth(let number):
            let lastDay = utc.range(of: .day, in: .month, for: day)?.last ?? number
            return utc.component(.day, from: day) == min(number, lastDay)
        }
    }

    private static func quoted(_ text: String) -> String { String(text.prefix(64)).debugDescription }
}
