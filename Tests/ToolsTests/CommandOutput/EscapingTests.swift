import CommandOutput
import Foundation
import RedisServers
import RedlockCore
import RedlockSimulation
import TestSupport
import Testing

@testable import RedlockCLI

/// Each format's reader must get the same bytes back, and none must see a character that moves the cursor.
@Suite(.takesTurns) struct EscapingTests {
    /// The delimiters of all formats, marks that form one character with their neighbour, and invisible characters.
    private static let alphabet = Array(
        ("an0 <>&;\"'`\\$*?[#=/" + "\u{301}\u{D4E}\u{600}\u{200D}\u{FE0F}é锁🔒" + "\n\r\t\u{1B}\u{7F}\u{9B}\u{A0}\u{2028}\u{202E}\u{E0041}")
            .unicodeScalars)

    private static let texts: [String] = {
        var random = PRNG(seed: 1)
        return (0..<500).map { _ in (0..<random.below(9)).map { _ in String(random.pick(alphabet)) }.joined() }
    }()

    private func isHarmless(_ text: String) -> Bool {
        !text.unicodeScalars.contains { $0.properties.generalCategory == .control || "\u{2028}\u{202E}".unicodeScalars.contains($0) }
    }

    @Test func `a log's line`() {
        for text in Self.texts {
            let line = Quoting.oneLine(text)
            #expect(isHarmless(line) && line.hasSameBytes(as: text) == isHarmless(text), "\(line)")
        }
    }

    @Test func markup() {
        for text in Self.texts {
            var markup = Quoting.markup(text)
            #expect(!markup.utf8.contains(where: "<>\"".utf8.contains), "\(markup)")
            #expect(markup.utf8.count { $0 == UInt8(ascii: "&") } == text.utf8.count(where: "<>\"&".utf8.contains), "\(markup)")
            for (entity, character) in [("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&amp;", "&"), ("\n", "\\n")] {
                markup = markup.replacingBytes(of: entity, with: character)
            }
            #expect(markup.hasSameBytes(as: Quoting.oneLine(text)), "\(markup)")
        }
    }

    @Test(arguments: [false, true]) func json(isASCII: Bool) throws {
        let json = Self.texts.json(isASCII: isASCII)
        #expect(isHarmless(json) && json.unicodeScalars.allSatisfy(\.isASCII) == isASCII)
        #expect(try JSONDecoder().decode([String].self, from: Data(json.utf8)).elementsEqual(Self.texts) { $0.hasSameBytes(as: $1) })
    }

    @Test func `a shell's word`() throws {
        let words = Self.texts.map(Quoting.shellWord).joined(separator: " ")
        let printed = try CapturedProcess.run("/usr/bin/env", ["bash", "-c", "printf '%s|' \(words)"]).output
        #expect(isHarmless(words) && printed.hasSameBytes(as: Self.texts.map { $0 + "|" }.joined()))
    }

    @Test func `a word and a pattern of Redis`() async throws {
        let texts = Self.texts.distinctNames
        // Each pattern must match its own key, and no other.
        let count = Quoting.redisWord("return #redis.call('KEYS', ARGV[1]) .. redis.call('GET', ARGV[2])".utf8)
        let lines =
            texts.enumerated().map { "SET \(Quoting.redisWord($1.utf8)) -\($0)" }
            + texts.map { "EVAL \(count) 0 \(Quoting.redisWord($0.asPattern.utf8)) \(Quoting.redisWord($0.utf8))" }
        #expect(lines.allSatisfy(isHarmless))
        try await withRedisServer { server in
            let script = #"printf '%s\n' "$@" | PATH=$0 redis-cli -p \#(server.port)"#
            let replies = await (try CapturedProcess("/bin/sh", ["-c", script, Program.searchPath] + lines)).result.output
            #expect(replies.split(separator: "\n").dropFirst(texts.count).map(String.init) == texts.indices.map { "1-\($0)" })
        }
    }

    @Test func `a name in a listing is read back without a search`() {
        for text in Self.texts + ["a\0b", "\0 '\\", "\u{1B}\u{301}7", "it's\t\\1"] {
            let word = Escaping.argument(text)
            guard !word.hasSameBytes(as: text) else { continue }
            guard case .oneOf(let names) = ListedName(word), names.contains(Array(text.utf8)) else {
                Issue.record("\(word) is read as \(ListedName(word))")
                continue
            }
        }
        #expect(ListedName("0x71c7") == .oneOf([[0x71, 0xC7]]))
        for text in ["0x6162", "$orders", "'orders'", "$", "'", "$'"] { #expect(ListedName(text) == .oneOf([]), "\(text)") }
    }

    @Test func `a name in a sentence, wherever the line breaks`() {
        for (index, text) in Self.texts.enumerated() where !text.isEmpty {
            let name = Escaping.name(text)
            let others = name.hasSameBytes(as: text) ? [] : [Array(text.utf8)]
            #expect(isHarmless(name) && ListedName(inTable: name) == .oneOf(others), "\(name)")
            let filler = String(repeating: "x", count: 70 + index % 30)
            let lines = wrapped("\(filler) \(name) has failed, and needs somebody's attention", width: 100)
            #expect(lines.count == 2 && lines.contains { Array($0.utf8).contains(Array(name.utf8)) }, "\(lines)")
        }
    }
}
