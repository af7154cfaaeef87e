import Foundation
import Redlock
import RedlockCalendar
import TestSupport
import Testing

/// The periods of calendar schedules. The expected instants are written in local time, with the offset from UTC.
@Suite(.takesTurns) struct CalendarScheduleTests {
    private func date(_ text: String) throws -> Date { try Date.ISO8601FormatStyle().parse(text.replacing(" ", with: ":00")) }

    /// Expects that these are consecutive starts of periods, seen from both ends of each period and from its middle.
    private func expectStarts(of schedule: CalendarSchedule, _ texts: String..., at location: SourceLocation = #_sourceLocation) throws {
        let starts = try texts.map(date)
        for (start, end) in zip(starts, starts.dropFirst()) {
            for instant in [start, start + 3_600, start + end.timeIntervalSince(start) / 2, end - 0.001] {
                #expect(try schedule.period(containing: instant) == start..<end, "at \(instant)", sourceLocation: location)
            }
        }
    }

    @Test func `a time that summer time skips comes later by the gap`() throws {
        try expectStarts(
            of: .day(at: "02:30", in: "Europe/Berlin"), "2027-03-27T02:30 +01:00", "2027-03-28T03:30 +02:00", "2027-03-29T02:30 +02:00")
        try expectStarts(
            of: .day(at: "02:15", in: "Australia/Lord_Howe"),
            "2027-10-02T02:15 +10:30", "2027-10-03T02:45 +11:00", "2027-10-04T02:15 +11:00")
    }

    @Test func `a time that summer time repeats counts the first time`() throws {
        try expectStarts(
            of: .day(at: "02:30", in: "Europe/Berlin"), "2027-10-30T02:30 +02:00", "2027-10-31T02:30 +02:00", "2027-11-01T02:30 +01:00")
        try expectStarts(
            of: .day(at: "01:45", in: "Australia/Lord_Howe"),
            "2027-04-03T01:45 +11:00", "2027-04-04T01:45 +11:00", "2027-04-05T01:45 +10:30")
    }

    @Test func `a time at the edge of a change stays where it is`() throws {
        let schedule = CalendarSchedule.day(at: "03:00", in: "Europe/Berlin")
        try expectStarts(of: schedule, "2027-03-27T03:00 +01:00", "2027-03-28T03:00 +02:00", "2027-03-29T03:00 +02:00")
        try expectStarts(of: schedule, "2027-10-30T03:00 +02:00", "2027-10-31T03:00 +01:00", "2027-11-01T03:00 +01:00")
    }

    @Test func `a change at midnight neither loses nor repeats a day`() throws {
        let havana = CalendarSchedule.day(at: "00:00", in: "America/Havana")
        try expectStarts(of: havana, "2024-03-09T00:00 -05:00", "2024-03-10T01:00 -04:00", "2024-03-11T00:00 -04:00")
        try expectStarts(of: havana, "2024-11-02T00:00 -04:00", "2024-11-03T00:00 -04:00", "2024-11-04T00:00 -05:00")
        // Nuuk skips the last hour of a Saturday, so that day's run is on Sunday.
        try expectStarts(
            of: .week(on: [.saturday], at: "23:30", in: "America/Nuuk"),
            "2024-03-23T23:30 -02:00", "2024-03-31T00:30 -01:00", "2024-04-06T23:30 -01:00")
    }

    @Test func `a day that a country has skipped has no period`() throws {
        try expectStarts(
            of: .day(at: "03:00", in: "Pacific/Apia"), "2011-12-29T03:00 -10:00", "2011-12-31T03:00 +14:00", "2012-01-01T03:00 +14:00")
    }

    @Test func `days of the week are those of the zone`() throws {
        try expectStarts(
            of: .weekday(at: "9:00", in: "Pacific/Auckland"),
            "2027-01-14T09:00 +13:00", "2027-01-15T09:00 +13:00", "2027-01-18T09:00 +13:00", "2027-01-19T09:00 +13:00")
        try expectStarts(
            of: .week(on: [.sunday, .wednesday], at: "23:59", in: "America/Los_Angeles"),
            "2027-03-10T23:59 -08:00", "2027-03-14T23:59 -07:00", "2027-03-17T23:59 -07:00")
    }

    @Test func `a month that is too short uses its last day`() throws {
        try expectStarts(
            of: .month(onDay: 31, at: "02:30", in: "Europe/Berlin"), "2023-12-31T02:30 +01:00", "2024-01-31T02:30 +01:00",
            "2024-02-29T02:30 +01:00", "2024-03-31T03:30 +02:00", "2024-04-30T02:30 +02:00", "2024-05-31T02:30 +02:00")
        try expectStarts(
            of: .month(onDay: 30, at: "00:00", in: "UTC"), "2027-01-30T00:00 +00:00", "2027-02-28T00:00 +00:00", "2027-03-30T00:00 +00:00")
        try expectStarts(
            of: .month(onDay: 1, at: "00:00", in: "Pacific/Kiritimati"),
            "2026-12-01T00:00 +14:00", "2027-01-01T00:00 +14:00", "2027-02-01T00:00 +14:00")
    }

    /// Each time is one that its zone skips or repeats, or one on another date than in UTC.
    @Test(arguments: [
        ("Europe/Berlin", "02:30"), ("Australia/Lord_Howe", "02:15"), ("America/Havana", "00:00"), ("America/Nuuk", "23:30"),
        ("Antarctica/Troll", "02:30"), ("Pacific/Kiritimati", "00:00"), ("Etc/GMT+12", "23:59"),
    ])
    func `the periods of a year tile it, whichever instant is asked for`(zone: String, time: String) throws {
        let years: [(schedule: CalendarSchedule, periods: Int, days: Double)] = [
            (.day(at: time, in: zone), 366, 366), (.week(on: [.sunday], at: time, in: zone), 52, 364),
            (.month(onDay: 31, at: time, in: zone), 12, 366),
        ]
        for (schedule, periods, days) in years {
            let first = try schedule.period(containing: date("2024-01-15T12:00 +00:00"))
            var period = first
            for _ in 0..<periods {
                let next = try schedule.period(containing: period.upperBound)
                try #require(next.lowerBound == period.upperBound, "\(schedule)")
                try #require(try schedule.period(containing: next.upperBound - 0.001) == next, "\(schedule)")
                period = next
            }
            #expect((period.lowerBound.timeIntervalSince(first.lowerBound) / 86_400).rounded() == days, "\(schedule)")
        }
    }

    @Test func `the first and the last supported dates have periods, and others are refused`() throws {
        let schedule = CalendarSchedule.month(onDay: 15, at: "12:00", in: "Europe/Berlin")
        for instant in [Date(timeIntervalSince1970: 0), try date("9999-12-31T23:59 +00:00")] {
            let period = try schedule.period(containing: instant)
            #expect(period.contains(instant) && period.upperBound == period.lowerBound + 31 * 86_400)
        }
        for seconds in [-1, .infinity, .nan] {
            #expect(throws: RedlockError.self) { try schedule.period(containing: Date(timeIntervalSince1970: seconds)) }
        }
    }

    @Test func `the machine's zone and locale do not matter`() async {
        await #expect(processExitsWith: .success) {
            setenv("TZ", "Pacific/Chatham", 1)
            setenv("LC_ALL", "th_TH.UTF-8", 1)
            #if os(Linux)
            NSTimeZone.default = try #require(TimeZone(identifier: "Pacific/Chatham"))
            #endif
            try CalendarScheduleTests().expectStarts(
                of: .weekday(at: "03:00", in: "Europe/Berlin"), "2027-03-26T03:00 +01:00", "2027-03-29T03:00 +02:00")
        }
    }

    private func message(_ schedule: CalendarSchedule) -> String {
        let error = #expect(throws: RedlockError.self) { try schedule.period(containing: .now) }
        #expect(error?.code == .invalidConfiguration)
        return error?.message ?? ""
    }

    @Test(arguments: ["", "3", "24:00", "03:60", "03:0", "03:00:00", "-1:00", "3 pm", "03:00\n", "٠٣:٠٠"])
    func `an impossible time is refused`(time: String) {
        #expect(message(.day(at: time, in: "UTC")).hasPrefix("the time of a schedule is \(time.debugDescription); write hours and minutes"))
    }

    @Test(arguments: ["", "Europe/Berln", "Berlin", "BST", "GMT+1", "Europe/Berlin\0", "/etc/localtime"])
    func `an unknown or ambiguous zone is refused`(zone: String) {
        #expect(message(.day(at: "03:00", in: zone)).hasPrefix("the time zone \(zone.debugDescription) is unknown; write"))
    }

    @Test func `impossible days are refused`() {
        for day in [0, 32, .min] { #expect(message(.month(onDay: day, at: "03:00", in: "UTC")).contains("write 1 to 31")) }
        #expect(message(.week(on: [], at: "03:00", in: "UTC")).contains("has no day"))
    }
}
