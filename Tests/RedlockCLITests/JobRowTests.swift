import CommandOutput
import Redlock
import RedlockCore
import TestSupport
import Testing

@testable import RedlockCLI

@Suite("The rows of redlock jobs", .takesTurns)
struct JobRowTests {
    /// 2027-01-15 08:00:00 UTC.
    private static let now: Int64 = 1_800_000_000_000
    private static let hour: Int64 = 3_600_000
    private static let holder = LockReading("report", [.holding(lockValue("web-1:4242"))])

    private static func cooldown(left: Duration) -> LockReading {
        let cooldown = Cooldown(grantedAtMs: now - 6 * hour, endsAtMs: now + 17 * hour, holder: "backup.sh@web-2:977")
        return LockReading("report", [LockSnapshot(state: .held(token: cooldown.value, ttl: left))])
    }

    /// The row of a daily job whose latest period began `hoursAgo`, and which is due `dueAfter` hours after that.
    private func row(
        _ state: String, hoursAgo: Int64 = 5, dueAfter: Int64 = 24, lock: LockReading = .free, name: String = "report", extra: String = ""
    ) throws -> JobRow {
        let start = Self.now - hoursAgo * Self.hour
        let times = "from=\(start) until=\(start + 24 * Self.hour) due=\(start + dueAfter * Self.hour) began=\(start)"
        let end = state == "started" ? "" : " ended=\(start + 9_000)"
        let record = try #require(JobRecord(text: "redlock.job \(start) 1 \(state) \(start) \(times)\(end)\(extra) by=web-1:4242"))
        return JobRow(JobSnapshot(name: name, record: record, lock: lock, timeMs: Self.now), template: CommandTemplate())
    }

    @Test func `a job without a problem shows its last run`() throws {
        let completed = try row("completed")
        #expect(completed.cells == ["report", "waiting", "2027-01-15 03:00:00 UTC", "completed", "in 19h", "web-1:4242"])
        let running = try row("started", dueAfter: 0, lock: Self.holder)
        #expect(running.state == .running && running.outcome == .running)
        let retired = try row("failed", hoursAgo: 99, extra: " retired=1")
        #expect(retired.state == .retired && retired.dueAt == nil)
        #expect([completed, running, retired].allSatisfy { $0.problem == nil })
    }

    @Test func `a run that hangs is named by its process`() throws {
        let hung = try row("started", hoursAgo: 25, dueAfter: 0, lock: Self.holder)
        #expect(hung.remedy == "if the run hangs, terminate web-1:4242" && !hung.sentence.contains("redlock inspect"))
    }

    @Test func `a run is running only while it is that run which holds the lock`() throws {
        func outcome(_ holder: String?, tokenAgeHours: Int? = nil) throws -> JobRow.Outcome {
            var node = LockSnapshot.holding(lockValue(holder))
            node.fencingAge = tokenAgeHours.map { .seconds($0 * 3600) }
            return try row("started", lock: LockReading("report", [node])).outcome
        }
        #expect(try outcome("web-1:4242") == .running && outcome("web-1:4242", tokenAgeHours: 5) == .running)
        #expect(try outcome("by-hand") == .abandoned && outcome(nil) == .abandoned)
        #expect(try outcome("web-1:4242", tokenAgeHours: 4) == .abandoned, "the same name has got the lock after the run began")
        let overdue = try row("started", hoursAgo: 25, dueAfter: 0, lock: LockReading("report", [.holding(lockValue("by-hand"))]))
        #expect(overdue.remedy?.contains("by-hand") == true && overdue.remedy?.contains("web-1") == false)
    }

    @Test func `each problem names its cause`() throws {
        let foreign = LockReading("report", [.holding("data", left: nil)])
        let causes = try [
            "will be tried again": row("failed", dueAfter: 6),
            "no more attempts": row("failed"),
            "without a result": row("started", dueAfter: 5),
            "nothing blocks": row("completed", hoursAgo: 25),
            "another client holds": row("completed", hoursAgo: 25, lock: Self.holder),
            "lasted longer than its period": row("started", hoursAgo: 25, dueAfter: 0, lock: Self.holder),
            "a cooldown blocks": row("completed", hoursAgo: 25, lock: Self.cooldown(left: .seconds(60))),
            "another program's key": row("completed", hoursAgo: 25, lock: foreign),
            "from the future": row("completed", hoursAgo: -1),
            "clocks were ahead": row("completed", lock: Self.cooldown(left: .seconds(363 * 86_400))),
        ]
        for (cause, row) in causes { #expect(row.problem?.contains(cause) == true && row.remedy != nil, "\(cause): \(row)") }
    }

    @Test func `what a record with five fields does not say is unknown`() {
        let record = JobRecord(text: "redlock.job \(Self.now - Self.hour) 1 completed 0")
        let row = JobRow(JobSnapshot(name: "old", record: record, lock: .free, timeMs: Self.now), template: CommandTemplate())
        #expect(row.cells == ["old", "unknown", "2027-01-15 07:00:00 UTC or later", "completed", "unknown", "-"])
        #expect(row.ranAt == nil && row.dueAt == nil && row.problem == nil)
    }

    @Test func `extreme times and control characters do no harm`() {
        let far = "1000000000000000"
        let record = JobRecord(text: "redlock.job \(far) 1 failed 0 due=-\(far) began=-\(far) by=a\u{1B}[2J")
        let row = JobRow(JobSnapshot(name: "x\ny", record: record, lock: .free, timeMs: Self.now), template: CommandTemplate())
        #expect(row.state == .wrongClock && row.json().contains("9999-12-31"))
        #expect(row.remedy?.contains("`redlock jobs NAME --repair`") == true)
        #expect(!(row.cells + [row.sentence]).joined().contains(/[\n\u{1B}]/))
    }

    @Test func `the report is as recorded`() throws {
        let cron = JobRow(
            JobSnapshot(name: "backup", lock: Self.cooldown(left: .seconds(17 * 3600)), timeMs: Self.now), template: CommandTemplate())
        let jobs = try [cron, row("completed"), row("completed", hoursAgo: 25, name: "sync")]
        var node = NodeRow("redis://10.0.0.1:6379")
        node.state = .votes
        let report = JobsReport(jobs, nodes: [node, node, node], isComplete: true, quorum: 2)
        #expect(try Golden.text("jobs.txt", is: report.lines(width: 80)) == nil)
        #expect(try Golden.text("jobs.json", is: [report.json(isPretty: true, snakeCase: true)]) == nil)
    }
}
