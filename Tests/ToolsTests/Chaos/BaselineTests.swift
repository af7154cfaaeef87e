import Foundation
import TestSupport
import Testing

@testable import RedlockChaos

/// What was seen, the word for it, and what a whole matrix amounts to. `BaselineRunTests` makes the matrix for real.
@Suite(.takesTurns) struct BaselineTests {
    @Test("Every recipe says what is expected under every fault that means anything to it, and under no other")
    func expectations() {
        for recipe in Recipe.all {
            let meaningful = BaselineFault.allCases.filter { $0.isMeaningless(to: recipe.deployment) == nil }
            #expect(Set(recipe.expected.keys) == Set(meaningful), "\(recipe.name)")
        }
        #expect(Set(Recipe.all.map(\.name)).count == Recipe.all.count)
    }

    @Test(
        "Each observation has its word, and what fits none proves nothing",
        arguments: [
            (Observation(sold: 1, nextGotIn: true), BaselineVerdict.held), (Observation(tickets: 10, sold: 10, nextGotIn: true), .held),
            (Observation(sold: 1, staleWrites: 1, nextGotIn: true, nextGotInEarly: true), .held),
            (Observation(sold: 1, nextGotIn: true, neverExpires: true), .held),
            (Observation(sold: 1, nextGotIn: true, unreachable: true), .held), (Observation(sold: 2, nextGotIn: true), .oversold),
            (Observation(tickets: 10, sold: 11, nextGotIn: true), .oversold), (Observation(sold: 2, unreachable: true), .oversold),
            (Observation(sold: 1, nextGotIn: true, nextLostItsLock: true), .stole),
            (Observation(sold: 2, nextGotIn: true, nextLostItsLock: true), .stole),
            (Observation(neverExpires: true), .deadlocked), (Observation(sold: 1, unreachable: true), .unavailable),
            (Observation(sold: 1), nil), (Observation(nextGotIn: true), nil), (Observation(tickets: 10, sold: 9, nextGotIn: true), nil),
        ] as [(Observation, BaselineVerdict?)])
    func words(seen: Observation, word: BaselineVerdict?) {
        #expect(seen.verdict == word)
    }

    private static let (held, oversold) = (Observation(sold: 1, nextGotIn: true), Observation(sold: 2, nextGotIn: true))
    private static let stole = Observation(sold: 1, nextGotIn: true, nextLostItsLock: true)

    private func cell(_ recipe: Recipe, _ seen: [Observation]) -> BaselineMatrix.Cell {
        BaselineMatrix.Cell(recipe, .outlives, .success(seen))
    }

    @Test("Of several runs the worst counts, and one that proves nothing spoils the cell")
    func worst() {
        func verdict(_ seen: [Observation]) -> BaselineVerdict? { cell(.getThenDel, seen).verdict }
        #expect(verdict([Self.held, Self.held]) == .held)
        #expect(verdict([Self.oversold, Self.held, Self.stole]) == .stole)
        #expect(verdict([Self.stole, Observation()]) == nil)
        #expect(verdict([]) == nil)
    }

    @Test("That redlock broke counts most, then a harness that failed, then a known failure that was not seen")
    func conclusions() {
        func exitCode(_ cells: BaselineMatrix.Cell...) -> Int32 {
            BaselineMatrix(recipes: [.setNXDel, .redlock], cells: cells).conclusion.exitCode
        }
        let (asKnown, unseen, other) = (cell(.setNXDel, [Self.stole]), cell(.setNXDel, [Self.held]), cell(.setNXDel, [Self.oversold]))
        let failed = BaselineMatrix.Cell(.setNXDel, .buyers, .failure(CancellationError()))
        let (holds, broke) = (cell(.redlock, [Self.held]), cell(.redlock, [Self.oversold]))
        #expect(exitCode(asKnown, holds) == 0)
        #expect(exitCode(failed, unseen, broke) == 1)
        #expect(exitCode(failed, unseen, holds) == 2 && exitCode(asKnown, cell(.redlock, [Observation()])) == 2)
        #expect(exitCode(unseen, holds) == 3 && exitCode(other, holds) == 3)
    }

    @Test("The JSON has the keys that programs read")
    func json() throws {
        let cells = [cell(.setNXDel, [Self.stole]), BaselineMatrix.Cell(.incr, .twoDie, .success([]))]
        let json = BaselineMatrix(recipes: [.setNXDel, .incr], cells: cells).json
        let entries = try #require(try JSONSerialization.jsonObject(with: Data(json.utf8)) as? [[String: Any]])
        #expect(entries[0]["verdict"] as? String == "stole" && entries[0]["fault"] as? String == "work-longer-than-ttl")
        #expect(entries[1]["as_expected"] as? Bool == true && entries[1]["reason"] as? String == "there are no five instances")
    }

    @Test("An office sells the same ticket to two who read the same stock, but not with fencing tokens")
    func office() throws {
        func sales(_ tokens: (UInt64?, UInt64?)) throws -> Observation {
            let office = TicketOffice(tickets: 1)
            let (a, b) = (Hold(fencingToken: tokens.0) {}, Hold(fencingToken: tokens.1) {})
            let (read, readToo) = try (office.stock(for: a), office.stock(for: b))
            try office.sell(leaving: read - 1, for: a)
            try office.sell(leaving: readToo - 1, for: b)
            return office.seen
        }
        #expect(try sales((nil, nil)) == Observation(sold: 2))
        #expect(try sales((7, 8)) == Observation(sold: 1, staleWrites: 1))
    }
}
