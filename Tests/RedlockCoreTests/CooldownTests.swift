import RedlockCore
import TestSupport
import Testing

@Suite(.takesTurns) struct CooldownTests {
    @Test func `a cooldown keeps its stored form`() {
        let cooldown = Cooldown(grantedAtMs: 1_800_000_000_000, endsAtMs: 1_800_082_800_000, holder: "web 1")
        let stored = Array("redlock.cooldown 1800000000000 1800082800000 web 1".utf8)
        #expect(cooldown.value == stored)
        #expect(Cooldown(value: stored) == cooldown)
        #expect(Cooldown(value: Array("redlock.cooldown 1 2".utf8)) == Cooldown(grantedAtMs: 1, endsAtMs: 2, holder: nil))
    }

    @Test func `the longest name is cut, so that the value is no longer than a holder's`() {
        let cooldown = Cooldown(grantedAtMs: .max, endsAtMs: .max, holder: String(repeating: "é", count: 64))
        #expect(cooldown.value.count <= LockValue.byteLimit)
        #expect(Cooldown(value: cooldown.value) == cooldown)
    }

    @Test(arguments: ["", "redlock.shared", "redlock.cooldown ", "redlock.cooldown 1", "redlock.cooldown -1 2", "redlock.cooldown 1 x 3"])
    func `other values are no cooldown`(text: String) {
        #expect(Cooldown(value: Array(text.utf8)) == nil)
    }

    @Test func `a cooldown is overlong only if more remains than its span and the allowance for drift`() {
        let cooldown = Cooldown(grantedAtMs: 1_000, endsAtMs: 241_000, holder: nil)
        #expect(!cooldown.isOverlong(remaining: .seconds(262)))
        #expect(cooldown.isOverlong(remaining: .seconds(3_600)))
    }

    @Test func `dates follow the Gregorian calendar`() {
        let dates: [Int64: String] = [
            0: "1970-01-01 00:00:00", 951_868_799: "2000-02-29 23:59:59", 1_800_000_000: "2027-01-15 08:00:00",
            4_107_542_400: "2100-03-01 00:00:00", 253_402_300_799: "9999-12-31 23:59:59",
        ]
        for (seconds, text) in dates { #expect(TimeText.utc(millisecondsSince1970: seconds * 1_000 + 999) == text + " UTC") }
    }

    @Test func `a span is shown in two units`() {
        let spans: [Int64: String] = [300: "300 ms", 59_999: "59 s", 61_000: "1 min 1 s", 82_799_000: "22 h 59 min", 86_460_000: "1 d"]
        for (milliseconds, text) in spans { #expect(TimeText.span(.milliseconds(milliseconds)) == text) }
    }
}
