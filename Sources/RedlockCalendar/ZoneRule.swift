import Foundation

/// A yearly rule in the form of POSIX's `TZ` variable, such as `CET-1CEST,M3.5.0,M10.5.0/3`. Times are in seconds since 1970.
struct ZoneRule: Sendable {
    /// When the clocks change: on a day of the year, at a time of day by the offset before the change.
    private struct Change {
        enum Day {
            /// Week 5 is the last, and weekday 0 is Sunday.
            case weekday(month: Int, week: Int, weekday: Int)
            /// From 1, without February 29.
            case julian(Int)
            /// From 0.
            case ordinal(Int)
        }

        let day: Day
        let time: Int
    }

    private static let day = 86_400

    private let standardOffset: Int
    private var daylight: (offset: Int, start: Change, end: Change)?

    init?(_ text: Substring) {
        let fields = text.split(separator: ",")
        let zones = /(?:<[^>]+>|[A-Za-z]+)([-+0-9:]+)(?:(?:<[^>]+>|[A-Za-z]+)([-+0-9:]+)?)?/
        // POSIX counts offsets westward.
        guard let match = fields.first?.wholeMatch(of: zones), let standard = Self.seconds(match.1) else { return nil }
        standardOffset = -standard
        if fields.count == 1 { return }
        guard fields.count == 3, let start = Self.change(fields[1]), let end = Self.change(fields[2]) else { return nil }
        daylight = (match.2.flatMap(Self.seconds).map(-) ?? standardOffset + 3_600, start, end)
    }

    func offset(at time: Int) -> Int {
        guard let daylight else { return standardOffset }
        let year = Calendar.utc.component(.year, from: Date(timeIntervalSince1970: TimeInterval(time)))
        // A change can fall into a neighboring year. If one is undone at once, as in permanent daylight saving time, the later counts.
        let changes = (year - 1...year + 1).flatMap { year in
            [
                (time: Self.localTime(of: daylight.start, in: year) - standardOffset, year: year, offset: daylight.offset),
                (time: Self.localTime(of: daylight.end, in: year) - daylight.offset, year: year, offset: standardOffset),
            ]
        }
        return changes.filter { $0.time <= time }.max { ($0.time, $0.year) < ($1.time, $1.year) }?.offset ?? standardOffset
    }

    private static func localTime(of change: Change, in year: Int) -> Int {
        /// The days from 1970 to the first of a month, which may be the thirteenth.
        func first(of month: Int) -> Int {
            Int(Calendar.utc.date(from: DateComponents(year: year, month: month))?.timeIntervalSince1970 ?? 0) / day
        }
        let days: Int
        switch change.day {
        case .ordinal(let number):
            days = first(of: 1) + number
        case .julian(let number):
            days = number < 60 ? first(of: 1) + number - 1 : first(of: 3) + number - 60
        case .weekday(let month, let week, let weekday):
            // 1970 began on a Thursday.
            let start = first(of: month)
            let candidate = start + ((weekday - start - 4) % 7 + 7) % 7 + (week - 1) * 7
            days = candidate < first(of: month + 1) ? candidate : candidate - 7
        }
        return days * day + change.time
    }

    private static func change(_ text: Substring) -> Change? {
        let parts = text.split(separator: "/")
        guard let date = parts.first, let time = parts.count > 1 ? seconds(parts[1]) : 2 * 3_600 else { return nil }
        if let match = date.wholeMatch(of: /M(1[0-2]|[1-9])\.([1-5])\.([0-6])/), let month = Int(match.1), let week = Int(match.2),
            let weekday = Int(match.3)
        {
            return Change(day: .weekday(month: month, week: week, weekday: weekday), time: time)
        }
        guard let match = date.wholeMatch(of: /(J?)([0-9]{1,3})/), let number = Int(match.2) else { return nil }
        return Change(day: match.1.isEmpty ? .ordinal(number) : .julian(number), time: time)
    }

    /// Parses `[±]hours[:minutes[:seconds]]`.
    private static func seconds(_ text: Substring) -> Int? {
        guard let match = text.wholeMatch(of: /([-+]?)([0-9]{1,3}(?::[0-9]{2}){0,2})/) else { return nil }
        let total = zip(match.2.split(separator: ":").compactMap { Int($0) }, [3_600, 60, 1]).map(*).reduce(0, +)
        return match.1 == "-" ? -total : total
    }
}

extension Calendar {
    /// The Gregorian calendar in UTC.
    static let utc = {
        var calendar = Calendar(identifier: .gregorian)
        calendar.timeZone = .gmt
        return calendar
    }()
}
