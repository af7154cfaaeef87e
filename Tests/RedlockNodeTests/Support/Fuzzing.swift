import Foundation
import RedlockCore

/// Seeds and mutations for tests that feed a parser with damaged input.
enum Fuzzing {
    /// The seeds of a round. Set `FUZZ_SEEDS` to a larger count for a longer one.
    static let seeds = 0..<(ProcessInfo.processInfo.environment["FUZZ_SEEDS"].flatMap { UInt64($0) } ?? 2)

    /// Text with a meaning to one of the parsers, numbers at the limits of their types, and bytes that are not text.
    private static let fragments: [[UInt8]] =
        [
            " ", ",", ":", "@", "/", "?", "&", "=", "-", "[", "]", "%", "%2F", "%3D", "\n", "\r\n", "\0", "\u{301}", "\u{1B}", "0", "-1",
            "16384", "65536", "9223372036854775807", "18446744073709551616", "myself",
        ].map { (text: String) in Array(text.utf8) } + [[0xFF], [0xC3]]

    /// Returns `text` after one to four deletions, insertions, replacements or repetitions.
    static func mutated(_ text: String, using random: inout Jitter) -> String {
        var bytes = Array(text.utf8)
        for _ in 0..<Int.random(in: 1...4, using: &random) {
            let start = Int.random(in: 0...bytes.count, using: &random)
            let end = min(start + Int.random(in: 1...8, using: &random), bytes.count)
            switch Int.random(in: 0..<4, using: &random) {
            case 0: bytes.removeSubrange(start..<end)
            case 1: bytes.insert(contentsOf: random.pick(fragments), at: start)
            case 2: bytes.replaceSubrange(start..<end, with: random.pick(fragments))
            default: bytes.insert(contentsOf: Array(bytes[start..<end]), at: start)
            }
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
