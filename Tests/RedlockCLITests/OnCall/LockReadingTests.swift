import CommandOutput
import RedlockCore
import RedlockNode
import TestSupport
import Testing

@testable import RedlockCLI

@Suite("The reading of a lock", .takesTurns)
struct LockReadingTests {
    private typealias Waiter = QueuedWaiter

    private static func queue(_ waiters: Waiter...) -> LockSnapshot { .holding(lockValue("holder"), waiters: waiters) }

    // MARK: Waiters

    @Test func `a client that is queued on several nodes counts once`() {
        let (first, second, third) = (Waiter("x"), Waiter("x", call: 2), Waiter("a b"))
        let lock = LockReading("x", [Self.queue(first, second), Self.queue(), Self.queue(second, third)])
        #expect(lock.clientSentences() == ["waiting: 3 (x ×2, \"a b\")"])
        #expect(LockReading("x", onAll: Self.queue()).clientSentences().isEmpty)
    }

    @Test func `clients without a name are counted, and a terminal gets eight names`() {
        #expect(ClientTally(["x", nil]).sentence("waiting") == "waiting: 2 (x, …)")
        #expect(ClientTally([nil]).sentence("waiting") == "waiting: 1 (…)")
        let many = ClientTally((1...12).map { "w\($0)" })
        #expect(many.sentence("waiting") == "waiting: 12 (w1, w2, w3, w4, w5, w6, w7, w8, …)")
        #expect(many.list(atMost: .max).hasSuffix("w11, w12"))
    }

    @Test func `a holder that is still queued on a minority does not wait`() {
        let lock = LockReading("x", [Self.queue(), Self.queue(), .holding(lockValue("other"), waiters: [Waiter("holder")])])
        #expect(lock.holders.map(\.name) == ["holder"] && lock.waiters.isEmpty)
    }

    @Test func `a queue that the user may not read is unknown, and not empty`() {
        var hidden = Self.queue()
        hidden.waiters = nil
        let text = InspectedLock(lock: LockReading("x", [hidden]), nodes: ["a"]).lines(width: 200).joined()
        #expect(text.contains("who waits is unknown"), "\(text)")
    }

    @Test func `the entries of a queue say who still waits, and for what`() {
        func bulk(_ text: String) -> RESPValue { .bulk(Array(text.utf8)) }
        let entries = [("writer", 5, 900), ("reader", 3, 900), ("dead", 1, 99), ("polling reader", 2, 900)]
        let requests = entries.flatMap { name, kind, aliveUntil in
            [bulk(lockValue(name, number: 1)), bulk("\(kind) \(aliveUntil) 2000 0 0 0 \(lockValue(name))")]
        }
        var snapshot = LockSnapshot.sharing([])
        let shares = [bulk(lockValue("ended")), bulk("99"), bulk(lockValue("reading")), bulk("900")]
        snapshot.readClients(
            from: [.array(entries.map { bulk(lockValue($0.0, number: 1)) }), .array(requests), .array(shares)], nowMs: 100)
        let expected = ["shared by: 1 (reading)", "waiting to write: 1 (writer)", "waiting to read: 2 (reader, \"polling reader\")"]
        #expect(LockReading("x", [snapshot]).clientSentences() == expected)
    }

    // MARK: Readers

    @Test func `a share that only a minority has is no reader, unless the missing nodes may have it`() {
        func readers(_ third: LockSnapshot) -> [String?] {
            LockReading("x", [.sharing(["a", "left over"]), .sharing(["a"]), third]).readers.map(\.name)
        }
        #expect(readers(.sharing(["a"])) == ["a"] && readers(.free) == ["a"])
        #expect(readers(.down) == ["a", "left over"])
    }

    @Test func `readers are in a reader's way only while a writer waits`() {
        let open = LockReading("x", onAll: .sharing(["a", "b"]))
        #expect(open.obstacle(toReader: true) == nil && open.obstacle(toReader: false) == "the lock on x is shared by a, b")
        let closed = LockReading("x", onAll: .sharing(["a"], waiters: [Waiter("r", wantsToRead: true), Waiter("w")]))
        #expect(closed.obstacle(toReader: true) == "the lock on x is shared by a, and accepts no new reader while w waits to write")
    }

    @Test func `the question and the result of a forced release name all readers`() {
        let names = (10..<30).map { "reader\($0)" }
        let node = LockSnapshot.sharing(names)
        let lock = LockReading("x", [node])
        let outcomes = [LockRemoval.Outcome(snapshot: node, isReleased: true)]
        let fence = ForcedFence(of: lock)
        let result = ReleaseReport("x", LockKey("x"), ["a"], RemovalVerdict(outcomes, anyHolder: true), outcomes, fence: fence)
        for lines in [InspectedLock(lock: lock, nodes: ["a"]).lines(width: 80), result.lines(width: 80)] {
            #expect(names.allSatisfy(lines.joined().contains), "\(lines)")
        }
        #expect(result.sharingNames == names && result.fencingDetail == nil)
    }

    // MARK: Semaphores

    private static func permit(_ slot: Int, _ waiters: Waiter...) -> LockReading {
        LockReading("pool#\(slot)", onAll: .holding(lockValue("worker\(slot)"), waiters: waiters))
    }

    private static func turnstile(_ limit: Int, _ first: String, _ waiters: Waiter...) -> LockReading {
        LockReading("pool#turnstile-\(limit)", onAll: .holding(lockValue(first), left: .seconds(2), waiters: waiters))
    }

    @Test func `the holder of a turnstile waits, and counts once although it is queued for each permit`() {
        let turnstile = Self.turnstile(2, "first", Waiter("second"))
        #expect(turnstile.holders.isEmpty && turnstile.kind == .semaphore && turnstile.title == "pool")
        let permits = [0, 1].map { Self.permit($0, Waiter("first", call: UInt64($0)), Waiter("older client", call: UInt64($0))) }
        let semaphore = SemaphoreReading("pool", permits + [turnstile])
        #expect(semaphore.waiters.map(\.name) == ["first", "second", "older client"])
        #expect(semaphore.summary == "a semaphore with 2 permits taken; its limit is 2")
    }

    @Test func `the keys contradict a limit only with evidence`() {
        let unwaited = SemaphoreReading("pool", [Self.permit(57), Self.permit(3)])
        #expect(unwaited.summary.hasSuffix("its limit is at least 58") && unwaited.holderTally.names == ["worker3", "worker57"])
        #expect([2, 57, 58, 100].map(unwaited.contradicts) == [true, true, false, false])
        let waited = SemaphoreReading("pool", [Self.permit(0), Self.turnstile(3, "first")])
        #expect([2, 3, 5].map(waited.contradicts) == [true, false, true])
        let mixed = SemaphoreReading("pool", [Self.permit(4), Self.turnstile(3, "first")])
        #expect(mixed.summary.hasSuffix("different limits: 3, at least 5"))
    }

    @Test(arguments: ["pool#", "pool#01", "pool#1024", "pool#-1", "pool#1x", "pool#turnstile-", "pool#٣", "pool#99999999999999999999", "7"])
    func `a name that no semaphore would use is a plain lock`(name: String) {
        #expect(LockReading(name, [.holding(lockValue("a"), left: .seconds(1))]).part == nil)
    }

    @Test func `a long-lived lock with the name of a turnstile has a holder, and data with that of a permit is no permit`() {
        #expect(LockReading("pool#turnstile-3", [.holding(lockValue("a"))]).holders.map(\.name) == ["a"])
        #expect(!SemaphoreReading("user", [LockReading("user#12", [.holding("data", left: nil)])]).isInUse)
    }

    // MARK: Fences

    @Test func `an attempt that has failed on one node does not make a holder's token younger`() {
        func age(_ seconds: Int...) -> Duration? {
            let nodes = seconds.map {
                LockSnapshot(state: .held(token: Array(lockValue("a").utf8), ttl: .seconds(9)), fencingAge: .seconds($0))
            }
            return LockReading("x", nodes).fencingAge
        }
        #expect([age(60, 60, 1), age(60, 60, 500), age(60)] == Array(repeating: .seconds(60), count: 3))
    }

    @Test func `a forced release gives a number only if no quorum can have had a higher token`() {
        let counted = LockSnapshot.holding(lockValue("a"), counter: 41)
        let uncounted = LockSnapshot.holding(lockValue("a"))
        var restarted = counted
        restarted.continuity = .seconds(30)
        // The counter seems younger than the restart, but may come from a clock that is ahead.
        var quicklyRestarted = counted
        quicklyRestarted.continuity = .seconds(65)
        func advice(_ nodes: LockSnapshot..., later: LockSnapshot? = nil) -> String {
            ForcedFence(of: LockReading("x", nodes), after: later.map { LockReading("x", [$0]) }).advice
        }
        for sure in [advice(counted), advice(counted, counted, .down), advice(restarted, counted, counted)] {
            #expect(sure.contains("if the old holder has a fencing token, pass 42 "), "\(sure)")
        }
        // A set that waited gets its token while the question is open.
        let overtaken = advice(counted, later: .holding(lockValue("a"), counter: 50))
        for unsure in [
            overtaken, advice(counted, later: .down), advice(quicklyRestarted), advice(uncounted), advice(restarted),
            advice(counted, uncounted, .down),
            advice(restarted, counted, .down),
        ] {
            #expect(unsure.contains("`redlock run x -- printenv REDLOCK_FENCING_TOKEN`") && !unsure.contains("pass 42"), "\(unsure)")
        }
    }
}
