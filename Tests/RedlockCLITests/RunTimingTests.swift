import RedlockCore
import TestSupport
import Testing

@testable import RedlockCLI

@Suite("The timing of a lease under redlock run", .takesTurns)
struct RunTimingTests {
    private func timing(_ ttl: String, _ grace: String? = nil, maxTTL: String = "60s") throws -> RunTiming {
        try RunTiming(ttl: .argument(ttl), grace: grace.map(Duration.argument), maxTTL: .argument(maxTTL))
    }

    @Test(
        "leaves at least half of the ttl for extensions, and a reserve after SIGKILL",
        arguments: ["500ms", "1s", "2s", "10s", "20s", "30s", "60s"])
    func defaults(ttl: String) throws {
        let timing = try timing(ttl)
        #expect(timing.safetyMargin <= timing.ttl / 2)
        #expect(timing.reserve > .zero)
        #expect(timing.grace == min(.seconds(5), timing.ttl / 4))
    }

    @Test(
        "the error for a grace that does not fit suggests values that fit",
        arguments: [("5s", "4s"), ("10s", "5s"), ("30s", "20s"), ("1s", "450ms"), ("500ms", "333ms")])
    func remedies(ttl: String, grace: String) throws {
        let error = try #require(throws: (any Error).self) { try timing(ttl, grace) }
        let words = "\(error)".split(whereSeparator: " ,\")".contains).map(String.init)
        let longerTTL = try #require(words.lastIndex(of: "--ttl").map { words[$0 + 1] })
        let shorterGrace = try #require(words.lastIndex(of: "--grace").map { words[$0 + 1] })
        _ = try timing(longerTTL, grace)
        _ = try timing(ttl, shorterGrace)
    }

    @Test("leaves the lease time for an extension with the longest grace", arguments: ["500ms", "1s", "10s", "60s"])
    func longestGrace(ttl: String) throws {
        let usual = try timing(ttl)
        let longest = try RunTiming(ttl: usual.ttl, grace: usual.ttl / 2 - usual.reserve, maxTTL: usual.ttl)
        #expect(DriftBound().validity(of: Nanoseconds(longest.ttl)).duration - longest.safetyMargin > longest.ttl * 0.4)
    }

    @Test("has a grace period only with --on-lost term", arguments: [LossPolicy.kill, .ignore])
    func graceless(onLost: LossPolicy) throws {
        let ttl = Duration.seconds(10)
        let most = Duration.seconds(60)
        #expect(try RunTiming(ttl: ttl, grace: nil, maxTTL: most, onLost: onLost).safetyMargin == .seconds(1))
        #expect(performing: { try RunTiming(ttl: ttl, grace: ttl, maxTTL: most, onLost: onLost) }, throws: { "\($0)".contains("--grace") })
    }

    @Test("rejects a ttl that is too short to terminate a command, or longer than --max-ttl")
    func ttlLimits() {
        #expect(throws: (any Error).self) { try timing("499ms") }
        #expect(performing: { try timing("61s") }, throws: { "\($0)".contains("--max-ttl") })
        #expect(throws: Never.self) { try timing("61s", maxTTL: "61s") }
    }
}
