public import Foundation
public import Redlock

/// The local times at which a periodic job is due, such as each day at 03:00 in Berlin.
///
/// ```swift
/// try await redlock.every(.day(at: "03:00", in: "Europe/Berlin"), "report") { try await writeReport() }
/// ```
///
/// Each of these times begins a period, which lasts until the next one. A time that a change of summer time skips comes
/// later by the length of the gap, so 02:30 becomes 03:30. A time that occurs twice counts the first time.
///
/// Dates are those of the Gregorian calendar. The machine's own locale and time zone play no part.
///
/// Creating a schedule never fails. `every` and ``period(containing:)`` throw if it is impossible.
public struct CalendarSchedule: Hashable, Sendable {
    /// The days on which a job is due.
    enum Days: Hashable, Sendable {
        case all
        case ofWeek(Set<Weekday>)
        case ofMonth(Int)
    }

    /// A day of the week.
    public enum Weekday: Int, CaseIterable, Sendable {
        // The raw values are those of `DateComponents.weekday`.
        case sunday = 1
        case monday, tuesday, wednesday, thursday, friday, saturday
    }

    let days: Days
    let time: String
    let timeZone: String

    /// Each day at a local time.
    ///
    /// - Parameters:
    ///   - time: Hours and minutes, from `"00:00"` to `"23:59"`.
    ///   - timeZone: A name from the IANA database, such as `"Europe/Berlin"`, or `"UTC"` or `"GMT"`. Other abbreviations
    ///     are refused, because they are ambiguous.
    public static func day(at time: String, in timeZone: String) -> CalendarSchedule {
        CalendarSchedule(days: .all, time: time, timeZone: timeZone)
    }

    /// Monday to Friday at a local time, which is written as for ``day(at:in:)``. Friday's period lasts until Monday.
    public static func weekday(at time: String, in timeZone: String) -> CalendarSchedule {
        week(on: [.monday, .tuesday, .wednesday, .thursday, .friday], at: time, in: timeZone)
    }

    /// Each of these days of the week at a local time, which is written as for ``day(at:in:)``.
    public static func week(on days: Set<Weekday>, at time: String, in timeZone: String) -> CalendarSchedule {
        CalendarSchedule(days: .ofWeek(days), time: time, timeZone: timeZone)
    }

    /// One day of each month at a local time, which is written as for ``day(at:in:)``.
    ///
    /// `day` is 1 to 31. A month that is too short uses its last day, so 31 means the last day of every month.
    public static func month(onDay day: Int, at time: String, in timeZone: String) -> CalendarSchedule {
        CalendarSchedule(days: .ofMonth(day), time: time, timeZone: timeZone)
    }

    /// Returns the period that contains `date`: from the latest scheduled time that is not after it, up to the next one.
    ///
    /// - Throws: `RedlockError` with `invalidConfiguration` if the schedule is impossible, or `date` is outside of the years
    ///   1970 to 9999.
    public func period(containing date: Date) throws(RedlockError) -> Range<Date> {
        let times = try ScheduledTimes(self)
        guard ScheduledTimes.supportedDates.contains(date) else {
            throw RedlockError(.invalidConfiguration, "a schedule has periods only in the years 1970 to 9999")
        }
        return times.period(containing: date)
    }
}
