import RedlockCore
import RedlockHistory
import TestSupport
import Testing

@Suite(.takesTurns) struct TimelineSVGTests {
    private func operation(_ milliseconds: Int64, process: Int = Operation.world, lease: Int = 0, _ what: Operation.What) -> Operation {
        Operation(at: Instant(nanoseconds: milliseconds * 1_000_000), process: process, lease: lease, what)
    }

    @Test("A node has several keys at once; each lasts until it is deleted or taken away, or as long as the lease of a dead client")
    func keys() {
        let history = History([
            operation(0, process: 0, .tried(token: 1)),
            operation(1, .stored(node: 0, token: 1)),
            operation(2, process: 1, .tried(token: 2)),
            operation(3, .stored(node: 0, token: 2)),
            operation(4, process: 2, .tried(token: 3)),
            operation(5, .stored(node: 0, token: 3)),
            operation(6, process: 2, lease: 1, .granted(validUntil: Instant(nanoseconds: 12_000_000), fence: 0)),
            operation(7, process: 2, .died),
            operation(8, .takenAway(node: 0, token: 2)),
            operation(9, .deleted(node: 0, token: 1, by: 1)),
            operation(20, .note("end")),
        ])
        let picture = TimelineSVG(history).text
        for key in ["#1, 1.000 to 9.000 ms", "#2, 3.000 to 8.000 ms", "#3, 5.000 to 12.000 ms"] {
            #expect(picture.contains("key of token \(key)"), "\(key)")
        }
    }
}
