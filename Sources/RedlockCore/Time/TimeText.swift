/// Formats dates and long spans of time for messages, and parses the spans in URLs, settings and options.
package enum TimeText {
    /// A date and time to the second, such as `2026-03-01 03:00:02 UTC`. A time before 1970 is shown as 1970.
    ///
    /// This runs on the event loop. The formatters of Foundation and libc use process-wide time zone state, which is loaded from
    /// files, so a stalled file system could delay renewals.
    package static func utc(millisecondsSince1970 milliseconds: Int64) -> String {
        let (days, second) = (max(milliseconds, 0) / 1_000).quotientAndRemainder(dividingBy: 86_400)
        let date = gregorianDate(daysSince1970: days)
        let time = [second / 3_600, second / 60 % 60, second % 60].map(twoDigits).joined(separator: ":")
        return "\(date.year)-\(twoDigits(date.month))-\(twoDigits(date.day)) \(time) UTC"
    }

    /// A span in its largest unit and the next smaller one, rounded down: `22 h 59 min`, `5 min`, `12 s`, `300 ms`.
    package static func span(_ span: Nanoseconds) -> String {
        let milliseconds = max(span.wholeMilliseconds, 0)
        return milliseconds < 1_000 ? "\(milliseconds) ms" : inTwoUnits(seconds: milliseconds / 1_000, names: [" d", " h", " min", " s"])
    }

    /// A span of at least a second in its largest unit, and in the next smaller one unless that count is 0.
    ///
    /// - Parameter names: what follows a count of days, hours, minutes and seconds.
    package static func inTwoUnits(seconds: Int64, names: [String]) -> String {
        let counts: [Int64] = [seconds / 86_400, seconds / 3_600 % 24, seconds / 60 % 60, seconds % 60]
        let largest = zip(counts, names).drop { count, _ in count == 0 }.prefix(2)
        return largest.compactMap { count, name in count == 0 ? nil : "\(count)\(name)" }.joined(separator: " ")
    }

    /// Parses a span such as `500ms`, `10s`, `1.5s`, `2m` or `1h`, rounded to the nanosecond; nil for any other text. A
    /// span of more than a century is read as a century, which every caller refuses.
    ///
    /// - Parameter allowingDays: whether `d` is a unit, too.
    package static func span(in text: String, allowingDays: Bool = false) -> Nanoseconds? {
        let secondsPerUnit: [Substring: Double] = ["ms": 0.001, "s": 1, "m": 60, "h": 3_600, "d": 86_400]
        let digits = text.prefix { $0.isASCII && ($0.isNumber || $0 == ".") }
        let unit = text[digits.endIndex...]
        let parts = digits.split(separator: ".", omittingEmptySubsequences: false)
        let isDecimal = parts.allSatisfy { !$0.isEmpty } && parts.dropFirst().allSatisfy { $0.count <= 9 }
        guard isDecimal, let number = Double(digits), let seconds = secondsPerUnit[unit], unit != "d" || allowingDays else { return nil }
        let century = 36_525.0 * 86_400
        return Nanoseconds(Int64((min(number * seconds, century) * 1e9).rounded()))
    }

    private static func twoDigits(_ number: Int64) -> String { number < 10 ? "0\(number)" : "\(number)" }

    private static func gregorianDate(daysSince1970 days: Int64) -> (year: Int64, month: Int64, day: Int64) {
        // The calendar repeats every 400 years.
        let (cycles, dayOfCycle) = days.quotientAndRemainder(dividingBy: 146_097)
        var year = 1970 + 400 * cycles
        var month: Int64 = 1
        var remainingDays = dayOfCycle
        while remainingDays >= length(ofMonth: month, in: year) {
            remainingDays -= length(ofMonth: month, in: year)
            if month == 12 { year += 1 }
            month = month % 12 + 1
        }
        return (year, month, remainingDays + 1)
    }

    private static func length(ofMonth month: Int64, in year: Int64) -> Int64 {
        switch month {
        case 2: year % 4 == 0 && (year % 100 != 0 || year % 400 == 0) ? 29 : 28
        case 4, 6, 9, 11: 30
        default: 31
        }
    }
}
