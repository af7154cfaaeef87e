import Foundation
import TestSupport
import Testing

@testable import RedlockCalendar

/// Reading the machine's time zone data.
@Suite(.takesTurns) struct ZoneRulesTests {
    private func date(_ text: String) throws -> Date { try Date.ISO8601FormatStyle().parse(text) }

    /// A file of version 2 without data of version 1, as `zic` writes it.
    private static func file(first: Int, transitions: [(time: Int, offset: Int)] = [], rule: String) -> [UInt8] {
        func number(_ value: Int, size: Int = 4) -> [UInt8] { (0..<size).reversed().map { UInt8(truncatingIfNeeded: value >> ($0 * 8)) } }
        func header(_ counts: [Int]) -> [UInt8] { Array("TZif2".utf8) + [UInt8](repeating: 0, count: 15) + counts.flatMap { number($0) } }
        var bytes = header([0, 0, 0, 0, 0, 0]) + header([0, 0, 0, transitions.count, transitions.count + 1, 1])
        bytes += transitions.flatMap { number($0.time, size: 8) }
        bytes += transitions.indices.map { UInt8($0 + 1) }
        bytes += ([first] + transitions.map(\.offset)).flatMap { number($0) + [0, 0] }
        return bytes + [0] + Array("\n\(rule)\n".utf8)
    }

    @Test func `the machine's data comes first, and Foundation stands in only for a damaged file or a machine without data`() throws {
        let directory = FileManager.default.temporaryDirectory.appending(path: "zones-\(UUID())")
        try FileManager.default.createDirectory(at: directory.appending(path: "Europe"), withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: directory) }
        let change = Int(try date("2026-03-29T01:00:00Z").timeIntervalSince1970)
        let permanent = Self.file(first: 3_600, transitions: [(change, 7_200)], rule: "EET-2")
        for name in ["Berlin", "Newtown"] { try Data(permanent).write(to: directory.appending(path: "Europe/\(name)")) }
        try Data(permanent.dropLast(9)).write(to: directory.appending(path: "Europe/Rome"))

        let winters = [try date("2026-01-15T00:00:00Z"), try date("2027-01-15T00:00:00Z")]
        func offsets(_ name: String) throws -> [TimeInterval] { winters.map(try ZoneRules(named: name, in: directory.path).offset) }
        for name in ["Europe/Berlin", "Europe/Newtown"] { #expect(try offsets(name) == [3_600, 7_200]) }
        #expect(try offsets("Europe/Rome") == [3_600, 3_600])
        for name in ["UTC", "GMT", "Etc/UTC"] { #expect(try offsets(name) == [0, 0]) }
        for name in ["Europe/Nowhere", "Europe/../Europe/Berlin"] { #expect(throws: ZoneRules.Fault.unknown) { try offsets(name) } }

        // An old name has no file of its own.
        #expect(throws: ZoneRules.Fault.notInstalled) { try offsets("Atlantic/Jan_Mayen") }
        try Data("L Europe/Rome Europe/Vatican\nL Europe/Berlin Atlantic/Jan_Mayen\n".utf8).write(
            to: directory.appending(path: "tzdata.zi"))
        #expect(try offsets("Atlantic/Jan_Mayen") == [3_600, 7_200])
        #expect(throws: ZoneRules.Fault.notInstalled) { try offsets("Europe/Paris") }

        try FileManager.default.removeItem(at: directory)
        #expect(try offsets("Europe/Paris") == [3_600, 3_600])
    }

    @Test(arguments: [
        ("Europe/Berlin", "CET-1CEST,M3.5.0,M10.5.0/3"), ("America/New_York", "EST5EDT,M3.2.0,M11.1.0"),
        ("Europe/Dublin", "IST-1GMT0,M10.5.0,M3.5.0/1"), ("Australia/Lord_Howe", "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0"),
        ("Asia/Jerusalem", "IST-2IDT,M3.4.4/26,M10.5.0"), ("America/Nuuk", "<-02>2<-01>,M3.5.0/-1,M10.5.0/0"),
        ("Pacific/Chatham", "<+1245>-12:45<+1345>,M9.5.0/2:45,M4.1.0/3:45"), ("Asia/Kathmandu", "<+0545>-5:45"),
    ])
    func `a yearly rule changes the clocks when Foundation does`(name: String, rule: String) throws {
        let rules = ZoneRules.file(try #require(ZoneFile(Self.file(first: 0, rule: rule))))
        let zone = try #require(TimeZone(identifier: name))
        var moment = try date("2025-01-01T00:00:00Z")
        for _ in 0..<14 {
            moment = zone.nextDaylightSavingTimeTransition(after: moment) ?? moment + 10_000_000
            for instant in [moment - 1, moment] { #expect(rules.offset(at: instant) == TimeInterval(zone.secondsFromGMT(for: instant))) }
        }
    }

    @Test func `rules can count days, and can keep daylight saving time all year`() throws {
        let days = ["2028-01-01", "2028-02-29", "2028-03-01", "2028-12-31"]
        func offsets(_ text: Substring) throws -> [Int] {
            let rule = try #require(ZoneRule(text))
            return try days.map { rule.offset(at: Int(try date("\($0)T12:00:00Z").timeIntervalSince1970)) / 3_600 }
        }
        #expect(try offsets("AAA0BBB,J60,J300") == [0, 0, 1, 0])
        #expect(try offsets("AAA0BBB,59,300") == [0, 1, 1, 0])
        #expect(try offsets("EST5EDT,0/0,J365/25") == [-4, -4, -4, -4])
    }

    @Test func `no truncated or altered file traps`() {
        let whole = Self.file(first: 3_600, transitions: [(1_000, 7_200), (2_000, 3_600)], rule: "CET-1CEST,M3.5.0,M10.5.0/3")
        #expect(ZoneFile(whole)?.offset(at: 1_500) == 7_200)
        for index in whole.indices {
            #expect(ZoneFile(Array(whole[..<index])) == nil)
            var altered = whole
            altered[index] ^= 0xFF
            #expect(abs(ZoneFile(altered)?.offset(at: 1_800_000_000) ?? 0) <= 86_400)
        }
    }
}
