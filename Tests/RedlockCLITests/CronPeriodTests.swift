import TestSupport
import Testing

@testable import Redlock
@testable import RedlockCLI

@Suite("The periods of --once-per", .takesTurns)
struct CronPeriodTests {
    private static func minutes(_ hours: Int, _ minutes: Double = 0) -> Duration { .seconds(hours * 3600) + .seconds(minutes * 60) }
    private static let someMidnight = Duration.seconds(20_833 * 86_400)

    @Test("a nightly run blocks until 00:48, however late it is", arguments: [minutes(1, 59), minutes(2), minutes(3, 30), minutes(24, 30)])
    func nightly(time: Duration) throws {
        let period = try #require(try CronPeriod(oncePer: Self.minutes(24), at: "02:00"))
        #expect(time + period.remainder(atLocalTime: Self.someMidnight + time) == Self.minutes(24, 48))
    }

    @Test("the cooldown is over before the next start on a day of 23 hours")
    func summerTime() throws {
        let period = try #require(try CronPeriod(oncePer: Self.minutes(24), at: "1:30"))
        #expect(period.remainder(atLocalTime: Self.someMidnight + Self.minutes(1, 30)) < Self.minutes(23))
    }

    @Test("the hour that summer time skips does not prolong the cooldown of a shorter period")
    func skippedHour() throws {
        let period = try #require(try CronPeriod(oncePer: Self.minutes(6), at: "00:00"))
        let midnight = Self.someMidnight - Self.minutes(1)
        let remainder = period.remainder(at: midnight) { Self.minutes($0 < midnight + Self.minutes(2) ? 1 : 2) }
        #expect(remainder == Self.minutes(4, 42))
    }

    @Test(
        "the last run before summer time has a cooldown until shortly before the next start",
        arguments: [(60, "00:30", 30, 57), (20, "00:10", 10, 19), (120, "01:30", 30, 54)])
    func beforeSummerTime(length: Int, start: String, minutesBefore: Int, blocked: Int) throws {
        let period = try #require(try CronPeriod(oncePer: .seconds(length * 60), at: start))
        let change = Self.someMidnight + Self.minutes(2)
        let remainder = period.remainder(at: change - .seconds(minutesBefore * 60)) { Self.minutes($0 < change ? 0 : 1) }
        #expect(remainder == .seconds(blocked * 60))
    }

    @Test(
        "the next nightly start follows a change of the clocks at 02:00",
        arguments: [(4, 1, 23), (4, -1, 25), (1, 1, 24), (1, -1, 24), (2, 1, 25), (2, -1, 25)])
    func nextStart(hour: Int, changeInHours: Int, hoursLater: Int) throws {
        let period = try #require(try CronPeriod(oncePer: Self.minutes(24), at: "\(hour):00"))
        let time = Self.someMidnight + Self.minutes(hour)
        let schedule = period.schedule(at: time) { Self.minutes($0 < Self.someMidnight + Self.minutes(26) ? 0 : changeInHours) }
        #expect(.milliseconds(schedule.nextStartMs) - time == Self.minutes(hoursLater))
    }

    @Test(
        "an unchanged line never finds its next start blocked, also when the clocks change",
        arguments: [5, 60, 120, 1440], [-60, 0, 60])
    func unchangedLine(length: Int, changeInMinutes: Int) throws {
        let change = Self.someMidnight + Self.minutes(2)
        let offset: (Duration) -> Duration = { $0 < change ? .zero : .seconds(changeInMinutes * 60) }
        for start in ["00:00", "01:30", "02:00", "02:30", "03:00"] {
            let period = try #require(try CronPeriod(oncePer: .seconds(length * 60), at: start))
            let cooldowns = (-length...120).map { period.remainder(at: change + Self.minutes(0, Double($0)), utcOffset: offset) }
            let longest = try #require(cooldowns.max())
            #expect(!period.isNextStartBlocked(byCooldownOf: longest), "--at \(start)")
        }
    }

    @Test("only a cooldown that outlasts the next start blocks it", arguments: [(299, false), (301, true)])
    func changedLine(secondsLeft: Int, isBlocked: Bool) throws {
        let period = try #require(try CronPeriod(oncePer: .seconds(300), at: nil))
        #expect(period.isNextStartBlocked(byCooldownOf: .seconds(secondsLeft)) == isBlocked)
    }

    @Test("a run that a pause has delayed does not block the next five-minute tick", arguments: [-10, 0, 90, 284])
    func ticks(secondsLate: Int) throws {
        let period = try #require(try CronPeriod(oncePer: .seconds(300), at: nil))
        let tick = Self.someMidnight + Self.minutes(7, 35)
        #expect(period.remainder(atLocalTime: tick + .seconds(secondsLate)) == .seconds(285 - secondsLate))
    }

    @Test(
        "options that cannot work are refused",
        arguments: [
            (nil, "02:00", "only with --once-per"), (0, nil, "1s or more"), (420, nil, "divide a day"), (604_800, "02:00", "weekly"),
            (86_400, nil, "--at 02:00"), (86_400, "24:00", "00:00 to 23:59"), (86_400, "2", "00:00 to 23:59"),
        ] as [(Int?, String?, String)])
    func refusals(seconds: Int?, time: String?, hint: String) {
        #expect(performing: { try CronPeriod(oncePer: seconds.map { .seconds($0) }, at: time) }, throws: { "\($0)".contains(hint) })
    }

    @Test(
        "without --at, the cooldown lasts from 50% to 95% of a period",
        arguments: [(0, nil, 57), (56, nil, 30), (58, nil, 57), (56, "00:00", 1)] as [(Int, String?, Int)])
    func withoutStart(minute: Int, start: String?, blocked: Int) throws {
        let period = try #require(try CronPeriod(oncePer: Self.minutes(1), at: start))
        #expect(period.cooldown(at: Self.someMidnight + .seconds(minute * 60)) { _ in .zero } == .seconds(blocked * 60))
    }

    /// The hours, counted from midnight, at which a nightly line for 02:00 skips its job because of one completed run.
    private func skips(among hours: [Double], began: Double, periodEnd: Double, cronPeriod: Int?) throws -> [Double] {
        let period = try #require(try CronPeriod(oncePer: Self.minutes(24), at: "02:00"))
        func time(_ hour: Double) -> Duration { Self.someMidnight + .seconds(hour * 3_600) }
        let run = CronRun.Completion(
            beganAtMs: time(began).milliseconds, periodEndMs: time(periodEnd).milliseconds,
            cronPeriodMs: cronPeriod.map { Int64($0) * 3_600_000 })
        return hours.filter { period.isSatisfied(by: run, at: time($0)) { _ in .zero } }
    }

    @Test("a completed run makes a start needless for as long as its cooldown would, or its period of `every` lasts")
    func completedRuns() throws {
        #expect(try skips(among: [2.1, 14, 24.7, 24.8, 26], began: 2, periodEnd: 26, cronPeriod: 24) == [2.1, 14, 24.7])
        #expect(try skips(among: [2], began: 1, periodEnd: 2, cronPeriod: 1).isEmpty, "the job used to be hourly")
        #expect(try skips(among: [2, 22, 23.5, 26], began: 0, periodEnd: 24, cronPeriod: nil) == [2, 22])
        #expect(try skips(among: [1.5, 2], began: 1, periodEnd: 2, cronPeriod: nil) == [1.5])
        #expect(try skips(among: [2, 26], began: 0, periodEnd: 24 * 7, cronPeriod: nil) == [2])
    }
}
