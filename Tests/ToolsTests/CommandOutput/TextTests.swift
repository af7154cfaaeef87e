import RedlockCore
import TestSupport
import Testing

@testable import CommandOutput

@Suite(.takesTurns) struct TextTests {
    @Test(
        arguments: [
            (0, "0s"), (1, "1ms"), (999, "999ms"), (1000, "1s"), (1099, "1s"), (8149, "8.1s"), (59_999, "59.9s"), (60_000, "1m"),
            (125_000, "2m 5s"),
            (3_600_000, "1h"), (11_520_000, "3h 12m"), (1_047_600_000, "12d 3h"),
        ])
    func `durations are short`(milliseconds: Int64, shown: String) {
        #expect(Duration.milliseconds(milliseconds).text == shown)
    }

    @Test(arguments: [(1, "1s"), (4999, "5s"), (5000, "5s"), (5001, "6s"), (58_300, "59s"), (125_000, "2m 5s")])
    func `a countdown is rounded up`(milliseconds: Int64, shown: String) {
        #expect(Duration.milliseconds(milliseconds).countdown == shown)
    }

    @Test(arguments: [(0, "0.00 ms"), (219, "0.21 ms"), (9_999, "9.99 ms"), (12_345, "12.3 ms"), (340_000, "340 ms")])
    func `latencies have three digits`(microseconds: Int64, shown: String) {
        #expect(Duration.microseconds(microseconds).latency == shown)
    }

    @Test(
        arguments: [
            ("orders/42", "orders/42"), ("Ünïcödé/锁/🔒", "Ünïcödé/锁/🔒"), ("a b", "\"a b\""), ("", "\"\""), ("a\nb", "a\\nb"),
            ("\u{1B}[2J", "\\u{1B}[2J"), ("a\u{202E}b", "a\\u{202E}b"), ("say \"x\"", "\"say \\\"x\\\"\""), ("a\\n", "a\\\\n"),
            ("\u{7F}\0", "\\u{7F}\\u{0}"), ("a\u{2028}b\u{00A0}c", "a\\u{2028}b\\u{A0}c"),
        ])
    func `names are shown as they are, unless something in them could deceive`(name: String, shown: String) {
        #expect(Escaping.name(name) == shown)
    }

    @Test func `bytes that are not UTF-8 are shown in hexadecimal`() {
        #expect(Escaping.text(Array("orders/锁".utf8)) == "orders/锁")
        #expect(Escaping.text([0x62, 0x69, 0x6E, 0xFF, 0x00]) == "0x62696eff00")
    }

    @Test func `JSON takes one line unless it is pretty-printed`() {
        let text = ["b\nc": "\"a\"/\n", "a": ""]
        #expect(text.json() == #"{"a":"","b\nc":"\"a\"/\n"}"#)
        #expect(text.json(isPretty: true).split(separator: "\n").count == 4)
    }

    @Test func `markup cannot end an attribute or an element`() {
        #expect(Quoting.markup("a<b> & \"c\"") == "a&lt;b&gt; &amp; &quot;c&quot;")
    }
}
