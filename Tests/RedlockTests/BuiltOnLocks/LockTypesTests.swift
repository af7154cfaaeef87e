import Logging
import Redlock
import RedlockTesting
import TestSupport
import Testing

/// The lock types other than the plain exclusive lock (LockTypes.md).
@Suite("The family of locks", .takesTurns, .timeLimit(.minutes(5)), .namesSeed)
struct LockTypesTests {
    private let ttl = Duration.seconds(20)

    // MARK: Shared

    @Test("readers hold a lock together, and a writer waits for the last of them")
    func sharing() async throws {
        try await withTwoVirtualClients { fleet, one, other in
            let first = try await one.acquire("catalogue", .shared, ttl: ttl, options: .manual)
            let second = try #require(try await other.tryAcquire("catalogue", .shared, ttl: ttl, options: .manual))
            #expect(first.mode == .shared && first.fencingToken == 0)
            let alone = try await other.tryAcquire("catalogue", ttl: ttl, options: .manual)
            #expect(alone == nil)
            let writer = Task { try await other.acquire("catalogue", ttl: ttl, waiting: .seconds(40), options: .manual) }
            // New readers do not overtake a waiting writer.
            await fleet.advance(by: .seconds(1))
            #expect(try await one.tryAcquire("catalogue", .shared, ttl: ttl, options: .manual) == nil)
            await first.release()
            try await second.extend()
            #expect(second.isValid)
            await second.release()
            let lease = try await writer.value
            #expect(lease.mode == .exclusive && lease.fencingToken > 0)
            let reader = try await one.tryAcquire("catalogue", .shared, ttl: ttl, options: .manual)
            #expect(reader == nil)
            await lease.release()
        }
    }

    @Test("waiting readers of one process get the lock together, and not one after the other")
    func sharingTogether() async throws {
        try await withTwoVirtualClients { fleet, one, other in
            let writer = try await other.acquire("catalogue", ttl: ttl, options: .manual)
            for node in 1...3 { await fleet.delay(node: node, by: .milliseconds(20)) }
            let started = Shared(0)
            let inside = Shared(0)
            let (isOpen, open) = AsyncStream.makeStream(of: Void.self)
            try await withThrowingTaskGroup { group in
                for _ in 0..<40 {
                    group.addTask {
                        started.withLock { $0 += 1 }
                        try await one.withLock("catalogue", .shared, ttl: ttl, waiting: .seconds(50)) { _ in
                            inside.withLock { $0 += 1 }
                            open.yield()
                            while inside.withLock({ $0 < 40 }) { try await fleet.clock.sleep(for: .milliseconds(1)) }
                        }
                    }
                }
                while started.withLock({ $0 < 40 }) { try await fleet.clock.sleep(for: .milliseconds(1)) }
                await writer.release()
                for await _ in isOpen { break }
                // Meanwhile, eight requests are answered, one after the other.
                for _ in 0..<4 { try await other.withLock("other", ttl: ttl) { _ in } }
                #expect(inside.withLock { $0 } == 40)
                try await group.waitForAll()
            }
        }
    }

    @Test("a holder can downgrade its lock to a shared one, and cannot upgrade it again")
    func downgrade() async throws {
        try await withTwoVirtualClients { _, one, other in
            try await one.withLock("catalogue", ttl: ttl) { lease in
                let before = try await other.tryAcquire("catalogue", .shared, ttl: ttl, options: .manual)
                #expect(before == nil)
                try await lease.downgrade()
                #expect(lease.mode == .shared && lease.isValid)
                let reader = try #require(try await other.tryAcquire("catalogue", .shared, ttl: ttl, options: .manual))
                await reader.release()
                let error = await #expect(throws: RedlockError.self) {
                    try await one.withLock("catalogue", ttl: ttl, options: .reentrant) { _ in Issue.record("ran without the lock") }
                }
                #expect(error?.code == .nested && error?.message.contains("release it first") == true)
                try await one.withLock("catalogue", .shared, ttl: ttl, options: .reentrant) { #expect($0 === lease) }
            }
            let next = try await other.tryAcquire("catalogue", ttl: ttl, options: .manual)
            #expect(next != nil)
            await next?.release()
        }
    }

    // MARK: Several

    @Test("several locks are all held or none, under one fencing token")
    func several() async throws {
        try await withTwoVirtualClients { _, one, other in
            let before = try await other.withLock("b", ttl: ttl) { $0.fencingToken }
            let lease = try #require(try await one.tryAcquire(["b", "a", "b", "c"], ttl: ttl))
            #expect(lease.resources == ["a", "b", "c"] && lease.fencingToken > before)
            let refused = try await other.tryAcquire(["x", "c"], ttl: ttl)
            #expect(refused == nil)
            // The locks that the call did get were rolled back.
            let free = try await one.tryAcquire("x", ttl: ttl, options: .manual)
            #expect(free != nil)
            await free?.release()
            let token = lease.fencingToken
            await lease.release()
            for name in ["a", "b", "c"] {
                let next = try await other.withLock(name, ttl: ttl) { $0.fencingToken }
                #expect(next > token, "\(name)")
            }
        }
    }

    @Test("a call inside does not wait for a lock that is held outside with others")
    func nestedInSeveral() async throws {
        try await withTwoVirtualClients { _, one, _ in
            try await one.withLock(["a", "b"], ttl: ttl) { _ in
                let error = await #expect(throws: RedlockError.self) { try await one.acquire(["c", "b"], ttl: ttl) }
                #expect(error?.code == .nested)
                try await one.withLock("b", ttl: ttl, options: .reentrant) { #expect($0.isValid) }
            }
        }
    }

    @Test("overlapping sets in any order never wait for each other forever")
    func overlapping() async throws {
        try await withTwoVirtualClients { fleet, one, other in
            let sets = [["a", "b"], ["b", "c"], ["c", "a"], ["c", "b", "a"]]
            let work = Shared<[String: Int]>([:])
            try await withThrowingTaskGroup { group in
                for index in 0..<12 {
                    group.addTask {
                        let names = sets[index % sets.count]
                        try await (index % 2 == 0 ? one : other).withLock(names, ttl: ttl, waiting: .seconds(50)) { _ in
                            for name in names { #expect(work.withLock { $0.updateValue(index, forKey: name) } == nil) }
                            try await fleet.clock.sleep(for: .milliseconds(10))
                            for name in names { #expect(work.withLock { $0.removeValue(forKey: name) } == index) }
                        }
                    }
                }
                try await group.waitForAll()
            }
        }
    }

    // MARK: Permits

    @Test("no more work at once than there are permits, each with a number of its own, also while some clients know fewer")
    func permits() async throws {
        try await withTwoVirtualClients { fleet, one, other in
            let slots = Shared<Set<Int>>([])
            try await withThrowingTaskGroup { group in
                for index in 0..<12 {
                    group.addTask {
                        let semaphore = (index % 2 == 0 ? one : other).semaphore("reports", permits: index % 3 == 0 ? 2 : 3)
                        try await semaphore.withPermit(ttl: ttl, waiting: .seconds(50)) { permit in
                            #expect(slots.withLock { $0.insert(permit.slot).inserted && $0.count <= 3 } && (0..<3).contains(permit.slot))
                            try await fleet.clock.sleep(for: .milliseconds(10))
                            slots.withLock { _ = $0.remove(permit.slot) }
                        }
                    }
                }
                try await group.waitForAll()
            }
            let semaphore = one.semaphore("reports", permits: 2)
            let first = try await semaphore.tryAcquire(ttl: ttl, options: .manual)
            let second = try await semaphore.tryAcquire(ttl: ttl, options: .manual)
            #expect(Set([first?.slot, second?.slot]) == [0, 1])
            let third = try await semaphore.tryAcquire(ttl: ttl, options: .manual)
            #expect(third == nil)
            await first?.lease.release()
            await second?.lease.release()
            for permits in [Int.min, 0, .max] {
                let none = one.semaphore("reports", permits: permits)
                #expect(
                    await #expect(throws: RedlockError.self) { try await none.acquire(ttl: ttl, options: .manual) }?.code
                        == .invalidConfiguration)
                #expect(
                    await #expect(throws: RedlockError.self) { try await none.tryAcquire(ttl: ttl, options: .manual) }?.code
                        == .invalidConfiguration)
            }
        }
    }

    // MARK: Waiting

    @Test("a client whose subscription is late for its first wait still learns of the handover at once")
    func firstWait() async throws {
        try await withTwoVirtualClients { fleet, one, other in
            let roundTrip = Duration.milliseconds(20)
            let held = try await one.acquire("job", ttl: ttl, options: .manual)
            for node in 1...3 { await fleet.delay(node: node, by: roundTrip) }
            let waiter = Task { try await other.withLock("job") { fleet.elapsed } }
            await fleet.advance(by: roundTrip * 3)
            let releasedAt = fleet.elapsed
            await held.release()
            #expect(try await waiter.value - releasedAt <= roundTrip * 2)
        }
    }

    // MARK: At least

    @Test("a lock stays taken for as long as it has to, and the call does not wait for that")
    func atLeast() async throws {
        try await withTwoVirtualClients { fleet, one, other in
            try await one.withLock("nightly", ttl: .milliseconds(100), options: .extending(atLeast: .seconds(2))) { _ in }
            #expect(fleet.elapsed == .zero)
            await fleet.advance(by: .milliseconds(1_990))
            let early = try await other.tryAcquire("nightly", ttl: ttl, options: .manual)
            #expect(early == nil)
            let lease = try await other.acquire("nightly", ttl: ttl, waiting: .seconds(50), options: .manual)
            #expect(fleet.elapsed >= .seconds(2) && fleet.elapsed < .seconds(4))
            await lease.release()
            let error = await #expect(throws: RedlockError.self) {
                try await one.withLock("nightly", .shared, ttl: .seconds(1), options: .extending(atLeast: .seconds(61))) { _ in }
            }
            #expect(error?.code == .invalidConfiguration)
        }
    }

    @Test("a lock stays taken for longer than maxTTL, and a refusal says when its job ran", arguments: [true, false])
    func atLeastBeyondMaxTTL(usesScripts: Bool) async throws {
        try await inEachOrder(seeds: 0..<1) { fleet in
            func configure(_ configuration: inout RedlockConfiguration) {
                configuration.usesScripts = usesScripts
                configuration.fencing = usesScripts
                configuration.holderName = "web-1"
            }
            try await withClient(of: fleet, configure) { first in
                try await first.withLock("nightly", options: .extending(atLeast: .seconds(23 * 3600))) { _ in }
            }
            await fleet.advance(by: .seconds(3599.5))
            try await withClient(of: fleet, configure) { late in
                for waiting: Duration in [.zero, .milliseconds(300)] {
                    let error = await #expect(throws: RedlockError.self) { try await late.acquire("nightly", waiting: waiting) }
                    #expect(error?.code == .contended)
                    #expect(error?.message == #""nightly" ran at 2027-01-15 08:00:00 UTC (web-1), and stays blocked for 22 h more"#)
                }
            }
            await fleet.advance(by: .seconds(22 * 3600 - 2))
            #expect(await fleet.nodes(holding: "nightly") == 3)
            // The allowance for clock drift does not grow with the time, so the next day's run finds the lock free.
            await fleet.advance(by: .seconds(4))
            #expect(await fleet.nodes(holding: "nightly") == 0)
        }
    }

    @Test("a lock that was taken and not used does not stay taken")
    func atLeastUnused() async throws {
        try await withTwoVirtualClients { fleet, one, other in
            let options = LeaseOptions(extendsItself: true, atLeast: .seconds(50))
            // One of two is taken, so the other one is of no use.
            let held = try await other.acquire("b", ttl: ttl, options: .manual)
            let none = try await one.tryAcquire(["a", "b"], ttl: ttl, options: options)
            #expect(none == nil)
            let error = await #expect(throws: RedlockError.self) {
                try await one.acquire(["a", "b"], ttl: ttl, waiting: .milliseconds(100), options: options)
            }
            #expect(error?.code == .contended)
            try await other.withLock("a", ttl: ttl, waiting: .seconds(40)) { _ in }
            await held.release()
            // While all permits are taken, this waits for all of them. When two come free, it keeps one.
            let permits = one.semaphore("reports", permits: 2)
            var taken: [Lease] = []
            for slot in 0..<2 { taken.append(try await other.acquire("reports#\(slot)", ttl: ttl, options: .manual)) }
            let waiting = Task { try await permits.acquire(ttl: ttl, waiting: .seconds(40), options: options) }
            await fleet.settle()
            for lease in taken { await lease.release() }
            let permit = try await waiting.value
            try await other.withLock("reports#\(1 - permit.slot)", ttl: ttl, waiting: .seconds(40)) { _ in }
            await permit.lease.release()
        }
    }

    @Test("a client that ends keeps no one waiting for a lock that stays taken, and the nodes keep it")
    func atLeastAfterShutdown() async throws {
        try await withTwoVirtualClients { _, one, other in
            try await one.withLock("nightly", ttl: .seconds(1), options: .extending(atLeast: .seconds(50))) { _ in }
            await one.shutdown()
            let early = try await other.tryAcquire("nightly", ttl: ttl, options: .manual)
            #expect(early == nil)
        }
    }

    @Test("a lock that stays taken is free after that time, although its ttl was longer and its client has ended")
    func atLeastWithLongerTTL() async throws {
        try await withTwoVirtualClients { fleet, one, other in
            try await one.withLock("nightly", ttl: .seconds(50), options: .extending(atLeast: .seconds(1))) { _ in }
            await one.shutdown()
            let lease = try await other.acquire("nightly", ttl: ttl, waiting: .seconds(40), options: .manual)
            #expect(fleet.elapsed >= .seconds(1) && fleet.elapsed < .seconds(3))
            await lease.release()
        }
    }

    @Test("nobody leads while the lock of an election is in its cooldown")
    func noLeaderInCooldown() async throws {
        try await withTwoVirtualClients(seeds: 0..<1) { _, one, other in
            try await one.withLock("scheduler", options: .extending(atLeast: .seconds(50))) { _ in }
            let first = await other.leader(of: "scheduler").first { _ in true }
            #expect(first == .some(nil))
        }
    }

    // MARK: Leadership

    @Test("one process leads at a time, and another takes over when it ends")
    func leadership() async throws {
        try await withTwoVirtualClients { fleet, one, other in
            let terms = Shared<[UInt64]>([])
            let (started, starts) = AsyncStream.makeStream(of: Int.self)
            let leaders = [one, other].enumerated().map { index, redlock in
                Task {
                    try await redlock.lead("scheduler", ttl: ttl) { term in
                        terms.withLock { $0.append(term.fencingToken) }
                        starts.yield(index)
                        try await fleet.clock.sleep(for: .seconds(50))
                    }
                }
            }
            var iterator = started.makeAsyncIterator()
            let first = try #require(await iterator.next())
            var seen: Leader??
            for await leader in one.leader(of: "scheduler", every: .milliseconds(10)) {
                seen = leader
                if leader != nil { break }
            }
            #expect(seen??.fencingToken == terms.withLock { $0.first })
            leaders[first].cancel()
            let second = try #require(await iterator.next())
            #expect(second == 1 - first)
            #expect(terms.withLock { $0.count == 2 && $0[0] < $0[1] })
            leaders[second].cancel()
            for leader in leaders { try await leader.value }
        }
    }

    @Test("nobody can lead without a name, whatever the nodes say")
    func nameless() async throws {
        try await withTwoVirtualClients { _, one, _ in
            for await leader in one.leader(of: "") { Issue.record("\(leader as Any) leads") }
        }
    }

    @Test("a process leads again after its work has returned, and after it has lost the lead")
    func leadershipAgain() async throws {
        try await withTwoVirtualClients { fleet, one, _ in
            let (terms, began) = AsyncStream.makeStream(of: UInt64.self)
            let leader = Task {
                let count = Shared(0)
                try await one.lead("scheduler", ttl: .seconds(6)) { term in
                    began.yield(term.fencingToken)
                    let number = count.withLock { number in
                        number += 1
                        return number
                    }
                    if number == 1 { return }
                    if number == 2 { await fleet.take("scheduler") }
                    do {
                        try await fleet.clock.sleep(for: .seconds(50))
                    } catch {
                        await fleet.free("scheduler")
                        throw error
                    }
                }
            }
            var seen: [UInt64] = []
            for await term in terms.prefix(3) { seen.append(term) }
            leader.cancel()
            try await leader.value
            #expect(seen.count == 3 && seen == seen.sorted() && Set(seen).count == 3, "\(seen)")
        }
    }

    @Test("a process whose work returns at once leads again a second later, and not at full speed")
    func leadershipPause() async throws {
        try await withTwoVirtualClients { fleet, one, _ in
            let starts = Shared<[Duration]>([])
            let leader = Task { try await one.lead("scheduler") { starts.withLock { $0.append(fleet.elapsed) } } }
            await fleet.advance(by: .milliseconds(2_500))
            #expect(starts.withLock { $0 } == [.zero, .seconds(1), .seconds(2)])
            leader.cancel()
            try await leader.value
        }
    }

    @Test("the start and the end of a term are logged, whether it returns, is lost or is cancelled")
    func leadershipLog() async throws {
        try await withTwoVirtualClients { fleet, _, _ in
            let log = RecordedLog(from: .info)
            let redlock = try Redlock(configuration: fleet.configuration, logger: log.logger)
            let tokens = Shared<[UInt64]>([])
            let leader = Task {
                try await redlock.lead("scheduler", ttl: .seconds(6)) { term in
                    tokens.withLock { $0.append(term.fencingToken) }
                    if tokens.withLock({ $0.count }) > 1 { try await fleet.clock.sleep(for: .seconds(50)) }
                }
            }
            await fleet.advance(by: .seconds(2))
            #expect(log.count("has become the leader") == 2 && log.count("no longer the leader") == 1)
            await fleet.take("scheduler")
            await fleet.advance(by: .seconds(6))
            await fleet.free("scheduler")
            await fleet.advance(by: .seconds(6))
            leader.cancel()
            try await leader.value
            await redlock.shutdown()

            let lines = log.lines.filter { $0.hasPrefix("info this client") && $0.contains("scheduler") }
            let expected = tokens.withLock { $0 }.flatMap { [("has become the leader", $0), ("is no longer the leader", $0)] }
            #expect(lines.count == 6 && expected.count == 6, "\(lines)")
            for (line, (event, token)) in zip(lines, expected) { #expect(line.contains(event) && line.contains("token \(token)")) }
        }
    }

    @Test("others can see who leads, and when nobody does")
    func leaderName() async throws {
        try await withTwoVirtualClients { fleet, _, other in
            var configuration = fleet.configuration
            configuration.holderName = "web-1"
            let redlock = try Redlock(configuration: configuration)
            var leaders = other.leader(of: "scheduler", every: .milliseconds(10)).makeAsyncIterator()
            #expect(try await leaders.next() == .some(nil))
            let lease = try await redlock.acquire("scheduler", ttl: ttl, options: .manual)
            let leader = try await leaders.next()
            #expect(leader??.name == "web-1" && leader??.fencingToken == lease.fencingToken)
            await lease.release()
            #expect(try await leaders.next() == .some(nil))
            await redlock.shutdown()
        }
    }

    @Test("what the work of a leader throws ends the call, also if a lock was the reason", arguments: ["other", "scheduler"])
    func leadershipErrors(resource: String) async throws {
        try await withTwoVirtualClients { _, one, _ in
            let error = await #expect(throws: RedlockError.self) {
                try await one.lead("scheduler", ttl: ttl) { _ in throw RedlockError(.contended, "taken by the test", resource: resource) }
            }
            #expect(error?.resource == resource)
        }
    }
}
