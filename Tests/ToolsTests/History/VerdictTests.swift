import RedlockCore
import RedlockHistory
import TestSupport
import Testing

@Suite(.takesTurns) struct VerdictTests {
    @Test("No checker holds for a history in which nothing happened, even if that has its settings")
    func withoutEvidence() {
        let settings = RunSettings(
            nodes: 1, attemptTimeout: .seconds(1), maxTTL: .seconds(1), waiting: .zero, waitingForNodes: nil, recovery: .zero, slack: .zero)
        for history in [History(), History([Operation(at: Instant(nanoseconds: 0), .configured(settings))])] {
            #expect(Judgement(on: history).findings.filter { $0.verdict.lack == nil }.map(\.checker) == [])
        }
    }

    @Test("The timeline shows the leases in question, and the picture is one")
    func timelines() {
        let history = History([
            Operation(at: Instant(nanoseconds: 0), process: 0, lease: 1, .acquire(resource: "a<b")),
            Operation(
                at: Instant(nanoseconds: 1_000_000), process: 0, lease: 1, .granted(validUntil: Instant(nanoseconds: 9_000_000), fence: 3)),
            Operation(at: Instant(nanoseconds: 2_000_000), process: 1, lease: 2, .acquire(resource: "a<b")),
            Operation(
                at: Instant(nanoseconds: 3_000_000), process: 1, lease: 2, .granted(validUntil: Instant(nanoseconds: 9_000_000), fence: 4)),
        ])
        let judgement = Judgement(on: history)
        let lines = history.timeline(judgement, margin: .seconds(5))
        #expect(lines.count == 4)
        #expect(lines[1].hasPrefix("▶") && lines[1].contains("GRANTED, valid until 9.000"))
        let picture = TimelineSVG(history).text
        #expect(picture.hasPrefix("<svg") && picture.contains("a&lt;b") && !picture.contains("a<b"))
    }
}
