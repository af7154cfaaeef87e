/// Decides for how long the fault `late-write` goes on. All times count from its start.
struct LateWriteTime {
    /// The most that late writes get without `--duration`.
    static let limit = Duration.seconds(600)
    /// Turns differ in length, and the next run may have a busier machine.
    private static let margin = 1.5

    private let end: Duration
    /// For how long a turn with a successor is waited for. Some requests never come again, such as those of a migration.
    private let longestWait: Duration
    private var turns = 0
    private var lastTurnAt = Duration.zero

    /// - Parameters:
    ///   - duration: that of `--duration`, if it was given.
    ///   - patience: the longest wait for one successor.
    init(duration: Duration?, patience: Duration) {
        end = max(duration ?? Self.limit, patience)
        longestWait = max(duration ?? ServicePlan.defaultDuration, patience * 3)
    }

    func isOver(at time: Duration) -> Bool { time >= min(end, lastTurnAt + longestWait) }

    /// Notes the end of a turn that had a successor.
    mutating func noteTurn(at time: Duration) {
        turns += 1
        lastTurnAt = time
    }

    /// The `--duration` that has room for the turns that are left, at the pace so far, in whole tens of seconds.
    func sufficientDuration(turnsLeft: Int, at time: Duration) -> Duration {
        let pace = max(time / max(turns, 1), time - lastTurnAt)
        let tens = ((time + pace * turnsLeft) * Self.margin / .seconds(10)).rounded(.up)
        return min(.seconds(tens * 10), ClosedRange<Duration>.upToADay.upperBound)
    }
}
