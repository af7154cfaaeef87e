import TestSupport
import Testing

@testable import RedlockChaos

/// Which request the fault `late-write` holds back, and for how long.
@Suite(.takesTurns) struct LateWriteTests {
    private var positions = HoldPositions()
    private var overtaking = Overtaking(silence: .seconds(2), patience: .seconds(6))

    /// Plays holds with these numbers of requests, and returns the positions that are made late, negated if midway. Two
    /// successors follow each.
    ///
    /// - Parameters:
    ///   - ends: how many of the holds can end without a freeze.
    ///   - mixedLength: the length of the holds whose copy also leads.
    private mutating func turns(
        in holds: [Int], rounds: Int = 1, hasSuccessors: Bool = true, ends: Int = .max, mixedLength: Int? = nil
    ) -> [Int] {
        var taken: [Int] = []
        var nextTarget = 0
        for (grant, length) in holds.enumerated() {
            for _ in 0..<length {
                let position = positions.countRequest(of: 0, after: grant, isMixed: length == mixedLength)
                guard grant >= nextTarget, let turn = positions.dueTurn(at: position, rounds: rounds) else { continue }
                positions.note(turn, hasMetAim: hasSuccessors)
                taken.append(turn.isMidway ? -position : position)
                nextTarget = grant + 3
                break
            }
            let wasFrozen = nextTarget == grant + 3
            if !wasFrozen, grant < ends { positions.noteEnd() }
        }
        return taken
    }

    private func holds(of length: Int) -> [Int] { Array(repeating: length, count: 40) }

    @Test mutating func `each position has its turns, from the last, before any is repeated`() {
        #expect(turns(in: holds(of: 3), rounds: 2) == [3, 2, 1, -3, -2, 3, 2, 1, -3, -2])
        #expect(positions.hasFinished(rounds: 2) && positions.tested.count == 5)
    }

    @Test mutating func `a first hold that logs in does not stall the others`() {
        #expect(turns(in: [9] + holds(of: 2)) == [2, 1, -2])
        #expect(positions.count == 2)
    }

    @Test mutating func `a rare write is taken when it comes`() {
        #expect(turns(in: holds(of: 1) + [2] + holds(of: 1) + [2]) == [1, 2, -2])
    }

    @Test mutating func `a rare write that only a successor has made stays untested`() {
        #expect(turns(in: [1, 1, 2] + holds(of: 1)) == [1])
        #expect(positions.count == 2 && !positions.hasFinished(rounds: 1))
    }

    @Test mutating func `a turn without a successor is repeated once, and tests nothing`() {
        #expect(turns(in: holds(of: 2), hasSuccessors: false) == [2, 2, 1, 1])
        #expect(positions.lacksSuccessors && positions.turnsLeft.isEmpty)
    }

    @Test mutating func `a leader's first hold is aimed at, but never midway`() {
        positions = HoldPositions(mayBeLeader: true)
        #expect(turns(in: [100]) == [6])
        #expect(positions.turnsLeft.map(\.position) == [5, 4, 3, 2, 1])
    }

    @Test mutating func `a leader stays one, although it leads again and a stall has ended a term`() {
        positions = HoldPositions(mayBeLeader: true)
        #expect(turns(in: [3] + holds(of: 20), ends: 1) == [6, 5, 4, 3, 2, 1])
        #expect(positions.count == 6 && positions.hasFinished(rounds: 1))
    }

    @Test mutating func `the only lock that can be the leader's stays so through seven lost terms`() {
        positions = HoldPositions(mayBeLeader: true)
        for _ in 0..<8 {
            #expect(positions.isEndless)
            positions.noteEnd(isLastEndlessLock: true)
        }
        #expect(!positions.isEndless)
    }

    @Test mutating func `a lock that is released has its usual turns beside a leader`() {
        positions = HoldPositions(mayBeLeader: true)
        #expect(turns(in: holds(of: 2)) == [2, 1, -2])
        #expect(positions.count == 2)
    }

    @Test mutating func `a long hold that was taken for a leader's starts anew`() {
        positions = HoldPositions(mayBeLeader: true)
        #expect(turns(in: holds(of: 7)).starts(with: [6, 7, 6, 5, 4, 3, 2, 1, -7]))
    }

    @Test mutating func `a hold that never ends has no turns unless a leader is expected`() {
        #expect(turns(in: [20, 30, 40], ends: 0).isEmpty)
        #expect(positions.awaitsEnd && positions.turnsLeft.isEmpty && !positions.hasFinished(rounds: 1))
    }

    @Test mutating func `a leader's requests add no positions to another lock`() {
        #expect(turns(in: holds(of: 2).flatMap { [$0, 5] }, mixedLength: 5) == [2, 1, -2])
        #expect(positions.count == 2 && positions.skipsMixedHolds)
    }

    @Test mutating func `a midway turn has eight tries if the successor may be the leader`() {
        positions = HoldPositions(mayBeLeader: true)
        _ = turns(in: [2, 5, 2], mixedLength: 5)
        let midway = HoldPositions.Turn(position: 2, isMidway: true)
        for _ in 0..<8 {
            #expect(positions.turnsLeft.contains(midway))
            positions.note(midway, hasMetAim: false)
        }
        #expect(!positions.turnsLeft.contains(midway))
    }

    @Test mutating func `a lock that only leaders take has its turns`() {
        #expect(turns(in: holds(of: 2), mixedLength: 2) == [2, 1, -2])
    }

    @Test mutating func `the late request comes before the third successor's first`() {
        let admitted = [1, 1, 2, 2].map { overtaking.admitRequest(after: $0, position: 1, at: .seconds(2)) }
        #expect(!admitted.contains(false) && overtaking.outcome(at: .seconds(3), isAnswered: true) == nil)
        let isThirdAdmitted = overtaking.admitRequest(after: 3, position: 1, at: .seconds(3))
        #expect(!isThirdAdmitted && overtaking.outcome(at: .seconds(3), isAnswered: true) == .overtaken)
    }

    @Test mutating func `a midway request comes before the successor's request of the same position`() {
        overtaking = Overtaking(silence: .seconds(2), patience: .seconds(6), midwayPosition: 3)
        let admitted = [1, 2, 3].map { overtaking.admitRequest(after: 1, position: $0, at: .seconds(2)) }
        #expect(admitted == [true, true, false] && overtaking.outcome(at: .seconds(2), isAnswered: true) == .midway)
    }

    /// - Parameter pace: the seconds that each turn takes.
    @Test(arguments: [(nil, 5, 600), (20, 5, 20), (nil, 50, 45), (100, 50, 100)] as [(Int?, Int, Int)])
    func `late writes end with the duration, at the limit, or when no turn comes`(duration: Int?, pace: Int, end: Int) {
        var time = LateWriteTime(duration: duration.map { .seconds($0) }, patience: .seconds(6))
        var second = 1
        while !time.isOver(at: .seconds(second)) {
            if second.isMultiple(of: pace) { time.noteTurn(at: .seconds(second)) }
            second += 1
        }
        #expect(second == end)
    }

    @Test mutating func `more time brings back neither the requests of first holds nor those that have stopped`() {
        for (grant, length, second) in [(1, 2, 0), (2, 3, 1), (3, 2, 30)] {
            for _ in 0..<length { _ = positions.countRequest(of: 0, after: grant, at: .seconds(second)) }
            positions.noteEnd()
        }
        for _ in 0..<4 { _ = positions.countRequest(of: 1, after: 4, at: .seconds(5)) }
        #expect((1...4).filter { positions.recurs($0, at: .seconds(8)) } == [1, 2, 3])
        for _ in 0..<2 { _ = positions.countRequest(of: 1, after: 5, at: .seconds(40)) }
        #expect((1...4).filter { positions.recurs($0, at: .seconds(45)) } == [1, 2])
    }

    @Test func `the duration that would do follows the pace so far`() {
        var time = LateWriteTime(duration: .seconds(20), patience: .seconds(6))
        for second in [5, 10, 15, 20] { time.noteTurn(at: .seconds(second)) }
        #expect(time.sufficientDuration(turnsLeft: 43, at: .seconds(20)) == .seconds(360))
    }

    @Test mutating func `every wait for successors ends`() {
        #expect(overtaking.outcome(at: .seconds(5), isAnswered: true) == nil)
        #expect(overtaking.outcome(at: .seconds(6), isAnswered: true) == .noSuccessor)
        _ = overtaking.admitRequest(after: 1, position: 1, at: .seconds(2))
        #expect(overtaking.outcome(at: .seconds(4), isAnswered: false) == .successorWaits)
        #expect(overtaking.outcome(at: .seconds(4), isAnswered: true) == nil)
        #expect(overtaking.outcome(at: .seconds(8), isAnswered: true) == .overtaken)
    }

    @Test mutating func `a slow successor that ends up waiting has not overtaken`() {
        for second in [2, 7] { _ = overtaking.admitRequest(after: 1, position: 1, at: .seconds(second)) }
        #expect(overtaking.outcome(at: .seconds(8), isAnswered: false) == nil)
        #expect(overtaking.outcome(at: .seconds(9), isAnswered: false) == .successorWaits)
    }

    @Test(arguments: [("orders/42", "orders/*"), ("feed-face", "feed-face"), ("user-de305d54-75b4-431b-adb2-eb6b9e546014:x", "user-*:x")])
    func `locks that differ in numbers are one`(key: String, pattern: String) {
        #expect(LockPattern(key).text == pattern)
    }
}
