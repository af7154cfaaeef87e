import Redlock
import RedlockCore
import TestSupport
import Testing

@Suite(.takesTurns) struct DateTextTests {
    @Test func `dates follow the Gregorian calendar, up to the latest that a job's record can have`() {
        let dates: [Int64: String] = [
            -1_000_000_000_000: "1970-01-01 00:00:00", 0: "1970-01-01 00:00:00", 951_868_799: "2000-02-29 23:59:59",
            1_800_000_000: "2027-01-15 08:00:00", 4_107_542_400: "2100-03-01 00:00:00", 253_402_300_799: "9999-12-31 23:59:59",
            1_000_000_000_000: "33658-09-27 01:46:40",
        ]
        for (seconds, text) in dates { #expect(TimeText.utc(millisecondsSince1970: seconds * 1_000 + 999) == text + " UTC") }
    }
}
