import Redlock
import RedlockCore
import TestSupport
import Testing

@testable import RedlockCLI

@Suite("What redlock jobs says about a job of cron", .takesTurns)
struct CronRecordTests {
    private static let day = 24 * 60
    private static let holder = LockReading("job", [.holding(lockValue(nil))])

    /// A cron line and its stored record. Times are minutes since 2027-01-15 02:00 UTC.
    private struct Line {
        let period: CronPeriod
        var record: JobRecord?

        init(minutes: Int = day, at time: String? = "02:00") throws {
            period = try #require(try CronPeriod(oncePer: .seconds(minutes * 60), at: time))
        }

        static func timeMs(_ minute: Int) -> Int64 { 1_799_978_400_000 + Int64(minute) * 60_000 }

        /// Starts a run, and ends it unless `status` is nil.
        mutating func run(at minute: Int, lasting minutes: Int = 1, status: Int? = 0) {
            let schedule = period.schedule(at: .milliseconds(Self.timeMs(minute))) { _ in .zero }
            let endMs = Self.timeMs(minute + minutes)
            let attempt = schedule.attempt(after: record, at: Self.timeMs(minute))
            let outcome = status.map { schedule.outcome(of: attempt, exitStatus: $0, at: endMs) }
            record = JobRecord.merged([record, attempt, outcome].compactMap(\.self), at: endMs).flatMap { JobRecord(text: $0.text) }
        }

        func row(at minute: Int, lock: LockReading = .free) -> JobRow {
            JobRow(JobSnapshot(name: "job", record: record, lock: lock, timeMs: Self.timeMs(minute)), template: CommandTemplate())
        }
    }

    @Test(arguments: [[1, 1, 1, 1, 1], [1, 1, 1, 1, 3], [1, 1, 1, 1, 1, 2], [7], [31, 28], [31, 61], [1, 0, 0, 0, 0, 0, 0, 6]])
    func `no line with 24h raises an alarm between its runs`(daysBetweenRuns: [Int]) throws {
        var line = try Line()
        var start = 0
        for days in daysBetweenRuns + daysBetweenRuns {
            line.run(at: start)
            let next = start + days * Self.day
            let rows = stride(from: start + 1, through: next + 1, by: 60).map { line.row(at: $0) }
            #expect(rows.allSatisfy { $0.problem == nil && $0.outcome == .completed && $0.missedPeriods == nil })
            start = next
        }
    }

    @Test func `a night without a run is unknown at first, and overdue after seven in a row`() throws {
        var line = try Line()
        for night in 0..<6 { line.run(at: night * Self.day) }
        let early = line.row(at: 6 * Self.day + 6)
        #expect(early.state == .unknown && early.problem == nil && early.advice?.contains("may be overdue") == true)
        line.run(at: 6 * Self.day + 600)
        #expect([-30, 1, 6].map { line.row(at: 7 * Self.day + $0).state } == [.waiting, .due, .overdue])
        #expect(line.row(at: 7 * Self.day + 6).remedy?.hasPrefix("check its cron line") == true)
        line.run(at: 9 * Self.day)
        #expect(line.record?.missedPeriods == 2 && line.record?.dueAtMs == nil)
    }

    @Test(arguments: [([0], 32), ([0, 7, 14], 32), ([0, 31, 59], 62), ([0, 91, 92, 92], 182), ([0] + Array(100...106) + [108], 32)])
    func `a job without a due time is overdue after 32 days, or twice its longest gap`(days: [Int], limit: Int) throws {
        var line = try Line()
        for day in days { line.run(at: day * Self.day) }
        let end = (try #require(days.last) + limit) * Self.day
        #expect(line.row(at: end - 1).state == .unknown && line.row(at: end - 1).problem == nil)
        #expect(
            line.row(at: end).state == .overdue
                && line.row(at: end).remedy?.contains(/^check its cron line.*less often than monthly/) == true)
    }

    @Test func `a run that hangs for more than a month is overdue`() throws {
        var line = try Line()
        line.run(at: 0, status: nil)
        #expect(line.row(at: 33 * Self.day, lock: Self.holder).problem == "is overdue: its run has lasted longer than its period")
    }

    @Test(arguments: ["", " by=web-1"])
    func `a copy from a version that knows fewer fields does not replace the record`(holder: String) throws {
        var line = try Line()
        for day in [0, 91] { line.run(at: day * Self.day) }
        let text = try #require(line.record).text + holder
        let records = [text, text.replacing(/\s(gap|start|zone)=\d+/, with: "")].compactMap(JobRecord.init(text:))
        #expect(records.count == 2 && records[0] != records[1])
        #expect(JobRecord.merged(records, at: Line.timeMs(92 * Self.day)) == records[0])
    }

    /// The recorded line has `--once-per 24h --at 02:00`, in UTC.
    @Test(arguments: [
        (24, "02:00", 0, false), (24, "14:00", 0, true), (24, "03:00", 0, true), (24, "02:01", 0, true), (12, "02:00", 0, true),
        // The same instant, also if only one zone has summer time, the same crontab, and another instant.
        (24, "21:00", -5, false), (24, "21:00", -4, false), (24, "04:00", 1, false), (24, "02:00", 9, false), (24, "14:00", 9, true),
    ])
    func `only another period or another instant is another schedule`(hours: Int, time: String, zone: Int, isOther: Bool) throws {
        var first = try Line()
        first.run(at: 600)
        let second = try Line(minutes: hours * 60, at: time)
        let schedule = second.period.otherSchedule(in: try #require(first.record)) { _ in .seconds(zone * 3600) }
        #expect(schedule?.hasSuffix("--at 02:00") == (isOther ? true : nil))
    }

    @Test(arguments: [("00:30", "07:30"), ("00:30", nil), (nil, "00:30")] as [(String?, String?)])
    func `any start of an hourly job, or none, is the same schedule`(recorded: String?, own: String?) throws {
        var first = try Line(minutes: 60, at: recorded)
        first.run(at: 30)
        #expect(try Line(minutes: 60, at: own).period.otherSchedule(in: try #require(first.record)) { _ in .zero } == nil)
    }

    @Test func `a change of the clocks since the recorded run does not make another schedule`() throws {
        var first = try Line()
        first.run(at: 0)
        let change = Duration.milliseconds(Line.timeMs(30))
        let second = try Line(at: "01:00")
        #expect(second.period.otherSchedule(in: try #require(first.record)) { .seconds($0 < change ? -3600 : 0) } == nil)
    }

    @Test func `a run is running while its lock is held, even for days, and abandoned otherwise`() throws {
        var line = try Line()
        line.run(at: 0, status: nil)
        let running = line.row(at: 2 * Self.day, lock: Self.holder)
        #expect(running.state == .running && running.problem == nil)
        #expect(line.row(at: 5).problem?.contains("without a result") == true)
    }

    @Test func `a repetition that fails is shown, although its period had a success`() throws {
        var line = try Line()
        line.run(at: 0)
        line.run(at: 60, status: 3)
        let row = line.row(at: 90)
        #expect(row.problem == "has failed with exit status 3" && row.attempt == 2 && row.lastSuccessAt != nil)
    }

    @Test func `the exit status of a lost lock is explained`() throws {
        var line = try Line()
        line.run(at: 0, status: 70)
        #expect(line.row(at: 5).problem?.contains("exit status 70: its lock was lost, unless") == true)
    }

    @Test func `an hourly line without --at is expected at the minute of its last start`() throws {
        var line = try Line(minutes: 60, at: nil)
        line.run(at: 17)
        #expect([76, 78, 83].map { line.row(at: $0).state } == [.waiting, .due, .overdue])
    }

    @Test func `a start that a long run has blocked is not awaited`() throws {
        var line = try Line(minutes: 5, at: nil)
        line.run(at: 0, lasting: 6)
        #expect([9, 13].map { line.row(at: $0).state } == [.waiting, .overdue])
    }

    @Test func `neither an early start nor a wrong clock in the past leaves a record from the future`() throws {
        var line = try Line()
        line.run(at: 300 * Self.day)
        line.run(at: -60)
        #expect(line.row(at: -50).state == .waiting && line.record?.beganAtMs == Line.timeMs(-60))
    }

    @Test func `a later run that has left only a cooldown has an unknown outcome`() throws {
        var line = try Line(minutes: 60)
        line.run(at: 0, status: 3)
        let cooldown = Cooldown(grantedAtMs: Line.timeMs(60), endsAtMs: Line.timeMs(117), holder: nil)
        let row = line.row(at: 90, lock: LockReading("job", [LockSnapshot(state: .held(token: cooldown.value, ttl: .seconds(27 * 60)))]))
        #expect(row.state == .cooldown && row.outcome == .unknown && row.problem == nil)
    }
}
