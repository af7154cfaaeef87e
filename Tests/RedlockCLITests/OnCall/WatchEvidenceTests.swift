import RedlockCore
import RedlockNode
import TestSupport
import Testing

@testable import RedlockCLI

/// The endings that `LockStory` does not have: those that look like a loss and are none, and those that no node can tell.
@Suite("The evidence of redlock watch", .takesTurns)
struct WatchEvidenceTests {
    private static let old = lockValue("old")

    /// The events of a watch of `x`, for which `nodes` gets the time in seconds.
    private func stories(for seconds: Int, every interval: Int = 1, _ nodes: (Double) -> [LockSnapshot]) -> [String] {
        var model = WatchModel(nodes: ["a"])
        return model.watch(for: .seconds(seconds), every: .seconds(interval)) { time in
            ReadingBatch(at: time, [LockReading("x", nodes(time / .seconds(1)))])
        }.stories
    }

    /// A key that expires at `end`, unless it is deleted before.
    private func key(at time: Double, expiring end: Double, deleted: Double = .infinity) -> LockSnapshot {
        time < min(end, deleted) ? .holding(Self.old, left: .seconds(end - time)) : .free
    }

    @Test(arguments: [1, 5, 60], [(3.5, "released"), (9.5, "ended"), (9.85, "ended"), (.infinity, "expired")] as [(Double, String)])
    func `a lock that nobody extends is lost only if its key stays to the end`(interval: Int, ending: (at: Double, event: String)) {
        let found = stories(for: 60, every: interval) { [key(at: $0, expiring: 10, deleted: ending.at)] }
        // With few reads, an early release cannot be told from a late one.
        #expect(found == ["held old", "\(ending.event == "released" && interval == 60 ? "ended" : ending.event) old"])
    }

    @Test(arguments: [0.2, 1.5, 3, 12, 30]) func `a dead holder is found, however little of its ttl is left`(left: Double) {
        #expect(stories(for: 35) { [key(at: $0, expiring: left)] } == ["held old", "expired old"])
    }

    @Test func `a release that has missed a node is no loss`() {
        let found = stories(for: 35) { time in
            let released = key(at: time, expiring: 30, deleted: 2.5)
            return [released, released, key(at: time, expiring: 30)]
        }
        #expect(found == ["held old", "contended", "ended old"])
    }

    @Test func `a lock that is gone after an outage was not seen to be released`() {
        #expect(stories(for: 9) { [$0 < 2 ? key(at: $0, expiring: 30) : $0 < 5 ? .down : .free] } == ["held old", "ended old"])
        let kept = stories(for: 9) { [(2..<5).contains($0) ? .down : key(at: $0, expiring: 30, deleted: 7)] }
        #expect(kept == ["held old", "released old"])
    }

    @Test func `nor was one that a restart between two looks has erased`() {
        var model = WatchModel(nodes: ["a"])
        let events = model.watch(for: .seconds(5)) { time in
            var batch = ReadingBatch(at: time, [LockReading("x", [key(at: time / .seconds(1), expiring: 30, deleted: 2.5)])])
            batch.runIDs = [time < .seconds(2.5) ? "first" : "second"]
            return batch
        }
        #expect(events.stories == ["held old", "ended old"])
    }

    @Test func `the reservation of a frozen waiter is no loss`() {
        let found = stories(for: 9) { time in
            if time < 2.5 { return [.holding(Self.old, waiters: [.init("frozen")])] }
            return [time < 4.5 ? .holding(lockValue("frozen"), left: .seconds(4.5 - time)) : .free]
        }
        #expect(found == ["held old", "released old", "granted frozen", "ended frozen"])
    }

    @Test(arguments: [3.5, 4.4]) func `a reservation and its claim are one grant, with the token of the claim`(claimedAt: Double) {
        var model = WatchModel(nodes: ["a"])
        let events = model.watch(for: .seconds(9)) { time in
            var node = LockSnapshot.holding(lockValue("heir", number: 2), counter: 9)
            if time < .seconds(claimedAt) { node = .holding(lockValue("heir", number: 1), left: .seconds(4.5) - time, counter: 8) }
            if time < .seconds(2.5) { node = .holding(Self.old, counter: 7, waiters: [.init("heir")]) }
            return ReadingBatch(at: time, [LockReading("x", [node])])
        }
        #expect(events.stories == ["held old", "released old", "granted heir"])
        #expect(events.last?.fencingToken == 9 && model.locks.values.map(\.grants) == [1])
    }

    @Test func `a short lease that is released by force is no reservation, even if the next holder has its name`() {
        var model = WatchModel(nodes: ["a"])
        let brief = lockValue("app", number: 1)
        let events = model.watch(for: .seconds(3)) { time in
            var node = LockSnapshot.holding(lockValue("app", number: 2))
            if time < .seconds(1.5) { node = .holding(brief, left: .seconds(2)) }
            if time < .seconds(0.5) { node = .holding(Self.old, waiters: [.init("app")]) }
            var batch = ReadingBatch(at: time, [LockReading("x", [node])])
            if time > .seconds(1.5) { batch.markers[ForcedRelease(key: Array("x".utf8), value: Array(brief.utf8))] = .seconds(99) }
            return batch
        }
        #expect(events.stories == ["held old", "released old", "granted app", "lost app", "granted app"])
    }

    @Test func `a waiter whose ttl is as short as a reservation's is shown once it has extended its key`() {
        let found = stories(for: 5) { time in
            [time < 2.5 ? .holding(Self.old, waiters: [.init("brief")]) : .holding(lockValue("brief"), left: .seconds(1.5))]
        }
        #expect(found == ["held old", "released old", "granted brief"])
    }

    @Test func `a counter that is swept and comes back shows a grant only if it has risen`() {
        let counters: [UInt64?] = [7, nil, 7, nil, 8]
        let found = stories(for: 4) { [LockSnapshot(state: .free, fencing: counters[min(Int($0), 4)])] }
        #expect(found == ["granted"])
    }

    @Test func `a dead reader is named while the others go on`() {
        let found = stories(for: 45) { time in
            var node = LockSnapshot.sharing(["alive"], left: .seconds(30))
            node.shares?.append(.init(value: Array(lockValue("dead").utf8), left: .seconds((time < 10 ? 30 : 40) - time)))
            return [node]
        }
        #expect(found == ["held alive", "held dead", "expired dead"])
    }

    @Test func `the marker of an earlier forced release does not make a later reader's release a loss`() {
        var model = WatchModel(nodes: ["a"])
        let events = model.watch(for: .seconds(9)) { time in
            let readers = time < .seconds(2) ? ["first"] : (.seconds(4) ..< .seconds(7)).contains(time) ? ["second"] : []
            var batch = ReadingBatch(at: time, [LockReading("x", [readers.isEmpty ? .free : .sharing(readers)])])
            if time >= .seconds(2) { batch.markers[ForcedRelease(key: Array("x".utf8), value: LockValue.shared)] = .seconds(120) - time }
            return batch
        }
        #expect(events.stories == ["held first", "lost first", "granted second", "released second"])
    }

    @Test func `a client that waits for several locks with the names of permits waits for each`() {
        var model = WatchModel(nodes: ["a"])
        model.take(WatchSample(at: .zero, (0..<3).map { LockReading("order#\($0)", [.holding(Self.old, waiters: [.init("web")])]) }))
        #expect(model.summary.waiting == 3)
    }

    @Test func `a lock that comes to look like a turnstile is not looked at without end`() {
        var model = WatchModel(nodes: ["a"])
        for second in [0, 8] {
            model.take(WatchSample(at: .seconds(second), [LockReading("q#turnstile-3", [key(at: Double(second), expiring: 10)])]))
        }
        #expect(model.expiryCheckAt == nil)
    }

    @Test(arguments: [0.999, 1, 60]) func `the rate of grants does not depend on the interval`(interval: Double) {
        var model = WatchModel(nodes: ["a"])
        for number in 0...30 {
            let holder = lockValue("a", number: UInt64(number))
            model.take(WatchSample(at: .seconds(interval) * number, [LockReading("x", [.holding(holder, left: nil)])]))
        }
        #expect(abs(model.summary.grantsPerS - 1 / interval) < 0.01)
    }

    @Test func `votes that are split in only one look are not counted`() {
        var model = WatchModel(nodes: ["a"])
        func split(at second: Int, _ name: String) -> Int {
            model.take(WatchSample(at: .seconds(second), [LockReading("x", [.holding(lockValue(name)), .free, .free])]))
            return model.summary.contended
        }
        model.take(WatchSample(at: .zero, []))
        #expect([split(at: 1, "a"), split(at: 2, "b"), split(at: 3, "b")] == [0, 0, 1])
        #expect(model.headline.contains("0 held, 0 waiting, 1 split"))
    }

    @Test(arguments: [WatchSample.Coverage.part, .blind]) func `the screen and the summary say what was not seen`(
        coverage: WatchSample.Coverage
    ) {
        var model = WatchModel(nodes: ["a"])
        var sample = WatchSample(at: .zero, [])
        sample.coverage = coverage
        model.take(sample)
        let screen = WatchScreen(model: model, view: WatchViewState(), pattern: "*", width: 120, height: 24).lines.map(\.text)
        #expect(!model.summary.complete && !screen.contains("no locks"))
        #expect(model.headline.contains(coverage == .blind ? "cannot see" : "at least 0 held"))
    }
}
