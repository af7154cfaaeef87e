import RedlockCore
import RedlockNode
import TestSupport
import Testing

/// The parser of the term marker, whose value any program with access to the server can have written.
@Suite(.takesTurns) struct TermMarkerTests {
    @Test(arguments: Fuzzing.seeds)
    func `a marker gives back what was put into it`(seed: UInt64) {
        var random = Jitter(seed: seed)
        for _ in 0..<200 {
            let term = Term(runID: String(random.next(), radix: 16), replicationID: String(random.next(), radix: 16), epoch: random.next())
            let since = Int64.random(in: 0...(1 << 53), using: &random)
            let lookedUp = Int64.random(in: 0...(1 << 53), using: &random)
            let origins =
                [TermMarker.Origin.first, .reset, .heir, .candidate(nil)]
                + HeirObstacle.allCases.flatMap { [.candidate($0), .successor($0)] }
            let origin = origins[Int.random(in: origins.indices, using: &random)]
            let text = "\(term.runID) \(term.replicationID) \(term.epoch) \(since) \(lookedUp) \(origin.word)"
            let expected = TermMarker(
                term: term, since: Nanoseconds(since * 1000), lookedUp: Nanoseconds(lookedUp * 1000), origin: origin)
            #expect(TermMarker(text) == expected)
        }
    }

    @Test(arguments: [
        "", "r p 1 2 3", "r p 1 2 3 first more", "r p -1 2 3 first", "r p 1 -2 3 first", "r p 1 2 -3 first", "r p 1 2.5 3 first",
        "r p 1  3 first", "r p 1 -0 3 first", "r p 1 +0 3 first", "r p 1 0 3 f1rst", "r p 1 9223372036854775808 3 first",
    ])
    func `a value of another format is no marker`(text: String) {
        #expect(TermMarker(text) == nil)
    }

    @Test func `a time that overflows in nanoseconds stays in the far future`() {
        #expect(TermMarker("r p 1 9223372036854775807 3 first")?.since == Nanoseconds(.max))
    }

    @Test(arguments: Fuzzing.seeds)
    func `a damaged marker is refused, or has no negative time`(seed: UInt64) {
        var random = Jitter(seed: seed)
        let markers = (0..<3000).map { _ in TermMarker(Fuzzing.mutated("ab cd 7 1797497165482648 1797497165482999 first", using: &random)) }
        for case let marker? in markers { #expect(marker.since >= .zero && marker.lookedUp >= .zero) }
        #expect(markers.contains(nil))
        #expect(markers.contains { $0 != nil })
    }
}
