import ArgumentParser
import TestSupport
import Testing

@testable import FlashSale
@testable import RedlockCLI
@testable import RedlockChaos

/// Numeric options accept both ends of their range. Outside the range, the error names the option and the range.
@Suite(.takesTurns) struct LimitTests {
    @Test(arguments: [
        ("redlock run x --permits", "1", "1024"), ("redlock run x --on-held", "0", "255"), ("redlock inspect x --permits", "1", "1024"),
        ("redlock watch --count", "1", "1000000000"), ("redlock watch --limit", "1", "10000"), ("redlock bench --workers", "1", "256"),
        ("redlock-chaos run --nodes", "1", "9"), ("redlock-chaos run --clients", "1", "64"), ("redlock-chaos run --resources", "1", "100"),
        ("redlock-chaos run --duration", "1ms", "86400s"), ("redlock-chaos run --max-ttl 1h --ttl", "100ms", "3600s"),
        ("redlock-chaos run --ttl 100ms --max-ttl", "100ms", "3600s"), ("redlock-chaos run --seed", "0", "18446744073709551615"),
        ("redlock-chaos failover --kind address --clients", "1", "64"),
        ("redlock-chaos failover --kind address --duration", "1ms", "86400s"),
        ("redlock-chaos failover --kind address --max-ttl", "4s", "3600s"),
        ("redlock-chaos failover --kind address --delay", "1s", "3600s"),
        ("redlock-chaos failover --kind address --seed", "0", "18446744073709551615"),
        ("redlock-chaos suite quick --seed", "0", "9223372036854775807"), ("redlock-chaos suite quick --duration", "1ms", "86400s"),
        ("redlock-chaos simulate --seeds", "1", "1000000000000"), ("redlock-chaos simulate --from", "0", "9223372036854775807"),
        ("redlock-chaos simulate --minutes", "0.0", "525600.0"), ("redlock-chaos simulate --workers", "1", "64"),
        ("redlock-chaos replay", "0", "18446744073709551615"), ("redlock-chaos explore --limit", "1", "1000000000000"),
        ("redlock-chaos explore --workers", "1", "64"), ("redlock-chaos nightly --from", "0", "9223372036854775807"),
        ("redlock-chaos nightly --minutes", "0.0", "525600.0"), ("FlashSale buy --shop x --process", "1", "5"),
    ])
    func `each number has limits, and errors name them`(words: String, least: String, most: String) throws {
        let commands: [Substring: any ParsableCommand.Type] = [
            "redlock": RedlockCommand.self, "redlock-chaos": RedlockChaos.self, "FlashSale": FlashSale.self,
        ]
        let arguments = words.split(separator: " ")
        let command = try #require(commands[arguments[0]])
        func parse(_ value: String) throws { _ = try command.parseAsRoot(arguments.dropFirst().map(String.init) + [value]) }
        for value in [least, most] { try parse(value) }
        let unit = most.drop { !$0.isLetter }
        let option = arguments.last { $0.hasPrefix("--") }
        // As a positional argument, -1 would be parsed as an option.
        for digits in (option == nil ? [] : ["-1"]) + ["99999999999999999999999999"] {
            let error = try #require(throws: (any Error).self) { try parse(digits + unit) }
            let message = command.message(for: error)
            #expect(message.contains(option ?? "<seed>") && message.contains("\(least) to \(most)"), "\(message)")
        }
    }
}
