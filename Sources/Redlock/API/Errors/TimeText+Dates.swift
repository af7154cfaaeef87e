package import RedlockCore

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

// The texts with dates are in this module because RedlockCore has no imports. The ISO 8601 style needs no ICU.

extension TimeText {
    /// A date and time to the second, such as `2026-03-01 03:00:02 UTC`. A time before 1970 is shown as 1970.
    package static func utc(millisecondsSince1970 milliseconds: Int64) -> String {
        let style = Date.ISO8601FormatStyle(dateTimeSeparator: .space).year().month().day().time(includingFractionalSeconds: false)
        return style.format(Date(timeIntervalSince1970: Double(max(milliseconds, 0) / 1_000))) + " UTC"
    }
}

extension Cooldown {
    /// When the former holder got the lock, such as `2026-03-01 03:00:02 UTC`.
    package var grantedAtText: String { TimeText.utc(millisecondsSince1970: grantedAtMs) }

    /// Describes the cooldown for a refused caller or an operator, such as
    /// `ran at 2026-03-01 03:00:02 UTC (web-1:4242), and stays blocked for 22 h 59 min more`.
    ///
    /// - Parameters:
    ///   - remaining: How long the nodes keep the key; nil if that is unknown.
    ///   - escape: Makes the former holder's name safe to show.
    package func summary(remaining: Nanoseconds?, escape: (String) -> String) -> String {
        let name = holder.map { " (\(escape($0)))" } ?? ""
        let time = remaining.map { " for \(TimeText.span($0)) more" } ?? ""
        let summary = "ran at \(grantedAtText)\(name), and stays blocked\(time)"
        guard let remaining, isOverlong(remaining: remaining) else { return summary }
        return "\(summary); that is longer than it asked for, so the nodes' clocks were ahead; `redlock release --force` ends it"
    }
}
