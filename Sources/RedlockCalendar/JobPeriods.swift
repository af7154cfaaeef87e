import Foundation
import Redlock
import Synchronization

/// The periods of one job with a calendar schedule.
///
/// A job asks for the same few periods several times at each read of its record. They are remembered, because Foundation's
/// calendar would otherwise take most of the time of a test that advances by days.
final class JobPeriods: Sendable {
    /// Enough for the recorded period, the current one, and those that follow them.
    private static let capacity = 4

    private let times: ScheduledTimes
    private let recent = Mutex<[JobPeriod]>([])

    init(_ times: ScheduledTimes) { self.times = times }

    func period(containing timeMs: Int64) -> JobPeriod {
        recent.withLock { recent in
            if let known = recent.first(where: { $0.startMs <= timeMs && timeMs < $0.endMs }) { return known }
            let dates = times.period(containing: Date(timeIntervalSince1970: Double(timeMs) / 1_000))
            let period = JobPeriod(startMs: Self.milliseconds(dates.lowerBound), endMs: Self.milliseconds(dates.upperBound))
            recent = recent.suffix(Self.capacity - 1) + [period]
            return period
        }
    }

    private static func milliseconds(_ date: Date) -> Int64 { Int64((date.timeIntervalSince1970 * 1_000).rounded()) }
}
