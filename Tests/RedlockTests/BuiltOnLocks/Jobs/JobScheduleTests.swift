import TestSupport
import Testing

@testable import Redlock

/// The pure decisions about a job: its record, its schedule and its status.
@Suite(.takesTurns) struct JobScheduleTests {
    private static let hour: Int64 = 3_600_000
    private let hourly = JobSchedule(periodMs: hour, offsetMs: 0)

    private func daily(at hour: Int64) -> JobSchedule { JobSchedule(periodMs: 24 * Self.hour, offsetMs: hour * Self.hour) }

    /// A record with only five fields.
    private func record(hour: Int64, attempt: Int = 1, _ state: JobRecord.State, retryAtMs: Int64 = 0) -> JobRecord {
        JobRecord(periodStartMs: hour * Self.hour, attempt: attempt, state: state, retryAtMs: retryAtMs)
    }

    private func attempt(on schedule: JobSchedule, after record: JobRecord? = nil, hour: Int64) throws -> JobRecord {
        var attempt: JobRecord?
        if case .run(let next) = schedule.step(after: record, at: hour * Self.hour) { attempt = next }
        return try #require(attempt)
    }

    private func run(on schedule: JobSchedule, hour: Int64, isCompleted: Bool = true) throws -> JobRecord {
        schedule.outcome(of: try attempt(on: schedule, hour: hour), isCompleted: isCompleted, at: hour * Self.hour + 5)
    }

    // MARK: The record

    @Test func `a record keeps its stored form, and tolerates further fields`() {
        let stored = "redlock.job 7200000 3 failed 7300000"
        let failed = record(hour: 2, attempt: 3, .failed, retryAtMs: 7_300_000)
        #expect(failed.text == stored)
        #expect(JobRecord(text: stored) == failed && JobRecord(text: stored + " more new=1 due=x from=9 until=1") == failed)
        let invalid = ["", "redlock.job", "x 1 1 failed 1", "redlock.job 1 1 odd 1", "redlock.job 1 -1 failed 1"]
        for text in invalid + ["redlock.job \(Int64.max) 1 failed 1"] { #expect(JobRecord(text: text) == nil) }
    }

    @Test func `further fields follow the first five`() throws {
        let stored = "redlock.job 11 2 failed 15 from=10 until=20 due=15 began=12 ended=13 success=5 missed=3 requested=1 revision=7"
        let record = try #require(JobRecord(text: stored + " retired=1 by=web 1 due=9"))
        #expect(record.text == stored + " retired=1 by=web 1 due=9")
        #expect(record.holder == "web 1 due=9" && record.dueAtMs == 15 && record.period == JobPeriod(startMs: 10, endMs: 20))
    }

    @Test func `the record that has got furthest wins a merge, in either order`() {
        let ordered = [
            record(hour: 1, .started), record(hour: 1, .failed), record(hour: 1, attempt: 2, .started), record(hour: 1, .completed),
            record(hour: 2, .started),
        ]
        for (earlier, later) in zip(ordered, ordered.dropFirst()) {
            for pair in [[earlier, later], [later, earlier]] { #expect(JobRecord.merged(pair, at: 3 * Self.hour) == later) }
        }
    }

    @Test func `an operator's change undoes no later run, even one that is stored with five fields`() throws {
        let retired = try #require(JobChange.retire.applied(to: try run(on: hourly, hour: 1), at: Self.hour + 9))
        let merged = try #require(JobRecord.merged([retired, record(hour: 2, .completed)], at: 2 * Self.hour))
        #expect(merged.periodStartMs == 2 * Self.hour && merged.isRetired && merged.lastSuccessMs == Self.hour + 5)
    }

    @Test func `a repair wins against the record from the future, and waits for the next period`() throws {
        let future = try run(on: hourly, hour: 7)
        let timeMs = 5 * Self.hour + 1
        let repaired = try #require(JobChange.repair.applied(to: future, at: timeMs))
        #expect(JobRecord.merged([future, repaired], at: timeMs) == repaired && repaired.lastSuccessMs == nil)
        #expect(hourly.step(after: repaired, at: timeMs) == .wait(untilMs: 6 * Self.hour))
        #expect(JobChange.repair.applied(to: repaired, at: timeMs) == nil)
    }

    @Test func `a request keeps the last outcome visible, and is made only once`() throws {
        for isCompleted in [true, false] {
            let last = try run(on: hourly, hour: 1, isCompleted: isCompleted)
            let request = try #require(JobChange.runNow.applied(to: last, at: Self.hour + 9))
            #expect(JobRecord.merged([last, request], at: Self.hour + 9) == request && request.lastOutcome == last.state)
            #expect(JobChange.runNow.applied(to: request, at: Self.hour + 10) == nil)
        }
    }

    @Test func `a request starts a retired job whose record is from the far future`() throws {
        let timeMs = 5 * Self.hour + 9
        let retired = try #require(JobChange.retire.applied(to: try run(on: hourly, hour: 9_000), at: timeMs))
        let request = try #require(JobChange.runNow.applied(to: retired, at: timeMs))
        #expect(JobRecord.merged([retired, request], at: timeMs) == request && !request.isRetired)
        #expect(hourly.isPlausible(request, at: timeMs) && request.awaitsRequestedRun)
    }

    @Test func `the claim of a requested run wins against a completion without an attempt`() throws {
        let odd = try #require(JobRecord(text: "redlock.job \(Self.hour) 0 completed 0 requested=1"))
        let claim = try attempt(on: hourly, after: odd, hour: 1)
        #expect(claim.isSameAttempt(as: JobRecord.merged([odd, claim], at: Self.hour)))
    }

    @Test func `a service takes a job over from cron without repeating its run`() throws {
        let cron = CronSchedule(period: hourly.period(containing: Self.hour), nextStartMs: 2 * Self.hour)
        let last = cron.outcome(of: cron.attempt(after: nil, at: Self.hour), exitStatus: 0, at: Self.hour + 5)
        let timeMs = Self.hour + 9
        #expect(hourly.step(after: last, at: timeMs) == .wait(untilMs: 2 * Self.hour))
        #expect(JobChange.runNow.applied(to: last, at: timeMs) == nil)
        let adopted = try #require(JobRecord.merged([last, hourly.annotating(last, at: timeMs)], at: timeMs))
        #expect(JobChange.runNow.applied(to: adopted, at: timeMs)?.awaitsRequestedRun == true)
    }

    // MARK: The schedule

    @Test func `a failure while the clocks were ahead within the period does not delay the retry`() throws {
        let failed = try run(on: daily(at: 0), hour: 40, isCompleted: false)
        #expect(try attempt(on: daily(at: 0), after: failed, hour: 25).attempt == 2)
        let completed = try run(on: daily(at: 0), hour: 40)
        #expect(daily(at: 0).step(after: completed, at: 25 * Self.hour) == .wait(untilMs: 48 * Self.hour))
    }

    @Test func `an offset moves the start of each period, in either direction`() {
        for nightly in [daily(at: 3), daily(at: -21)] {
            #expect(nightly.period(containing: 27 * Self.hour).startMs == 27 * Self.hour)
            #expect(nightly.period(containing: 27 * Self.hour - 1).startMs == 3 * Self.hour)
        }
    }

    @Test func `the backoff doubles up to a quarter of the period, and ends with the period`() {
        let backoffs = [1, 2, 3, 7, 8, .max].map { JobSchedule.backoff(afterAttempt: $0, in: hourly.period(containing: 0)) }
        #expect(backoffs == [10_000, 20_000, 40_000, 640_000, 900_000, 900_000])
        #expect(hourly.dueTime(after: record(hour: 1, .failed, retryAtMs: 2 * Self.hour + 5)) == 2 * Self.hour)
    }

    @Test func `a period without a completed run is missed`() throws {
        let previous = [
            nil, record(hour: 5, .failed), try run(on: hourly, hour: 4), try run(on: hourly, hour: 4, isCompleted: false),
            try run(on: hourly, hour: 1),
        ]
        #expect(try previous.map { try attempt(on: hourly, after: $0, hour: 5).missedPeriods } == [0, 0, 0, 1, 3])
        #expect(try attempt(on: hourly, after: run(on: hourly, hour: 1), hour: 50_002).missedPeriods == 50_000)
    }

    @Test func `a clock that is behind does not repeat a period, and a record from a wrong clock does not stop the job`() {
        let completed = record(hour: 5, .completed)
        #expect(hourly.isPlausible(completed, at: 5 * Self.hour - 30_000))
        #expect(hourly.step(after: completed, at: 5 * Self.hour - 30_000) == .wait(untilMs: 6 * Self.hour))
        #expect(!hourly.isPlausible(record(hour: 9_000, .completed), at: 5 * Self.hour))
    }

    @Test func `a changed period applies at once, and invents no missed periods`() throws {
        #expect(daily(at: 0).dueTime(after: try run(on: hourly, hour: 47)) == 48 * Self.hour)
        #expect(daily(at: 0).dueTime(after: record(hour: 30, .completed)) == 48 * Self.hour)
        for last in [try run(on: daily(at: 0), hour: 24), record(hour: 24, .completed)] {
            #expect(hourly.dueTime(after: last) == 25 * Self.hour)
            for hour: Int64 in [34, 50] { #expect(try attempt(on: hourly, after: last, hour: hour).missedPeriods == 0) }
        }
    }

    @Test func `a nightly job that is moved by an hour runs next on the following night`() throws {
        for last in [try run(on: daily(at: 3), hour: 27), record(hour: 27, .completed)] {
            #expect([2, 3, 4].map { daily(at: $0).dueTime(after: last) / Self.hour } == [50, 51, 52])
            #expect(daily(at: 4).annotating(last, at: 28 * Self.hour).dueAtMs == 52 * Self.hour)
        }
    }

    // MARK: The status

    @Test func `a record tells whether its job is waiting, due, running or overdue`() throws {
        func statuses(_ record: JobRecord, isLockHeld: Bool = false) -> [JobStatus] {
            [58, 70, 124, 126].map { JobStatus(of: record, at: $0 * 60_000, isLockHeld: isLockHeld) }
        }
        let completed = try run(on: hourly, hour: 1)
        let started = try attempt(on: hourly, hour: 1)
        #expect(statuses(completed) == [.fromTheFuture, .waiting, .due, .overdue])
        #expect(statuses(started, isLockHeld: true) == [.fromTheFuture, .running, .running, .overdue])
        #expect(statuses(started) == [.fromTheFuture, .overdue, .overdue, .overdue])
        #expect(statuses(record(hour: 0, .completed)).allSatisfy { $0 == .unknown })
        #expect(statuses(try #require(JobChange.retire.applied(to: completed, at: 0))).allSatisfy { $0 == .retired })
    }
}
