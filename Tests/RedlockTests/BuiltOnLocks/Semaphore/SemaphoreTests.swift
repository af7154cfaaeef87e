import CoreMetrics
import MetricsTestKit
import Redlock
import RedlockTesting
import TestSupport
import Testing

/// A semaphore is a pool: whoever wants a permit gets one while any is free (LockTypes.md).
@Suite("Semaphores", .takesTurns, .timeLimit(.minutes(5)), .namesSeed)
struct SemaphoreTests {
    private let ttl = Duration.seconds(30)

    @Test("all permits are in use at the same moment, and only then one more is refused")
    func allAtOnce() async throws {
        try await withTwoVirtualClients { fleet, one, other in
            let inside = Shared(0)
            try await withThrowingTaskGroup { group in
                for index in 0..<40 {
                    group.addTask {
                        let semaphore = (index % 2 == 0 ? one : other).semaphore("reports", permits: 40)
                        try await semaphore.withPermit(ttl: ttl, waiting: .seconds(50)) { _ in
                            inside.withLock { $0 += 1 }
                            // Nobody gets out before everybody is in.
                            while inside.withLock({ $0 < 41 }) { try await fleet.clock.sleep(for: .milliseconds(2)) }
                        }
                    }
                }
                while inside.withLock({ $0 < 40 }) { try await fleet.clock.sleep(for: .milliseconds(2)) }
                let none = try await other.semaphore("reports", permits: 40).tryAcquire(ttl: ttl, options: .manual)
                #expect(none == nil)
                inside.withLock { $0 += 1 }
                try await group.waitForAll()
            }
        }
    }

    @Test("the last free permit is found with one survey, whoever has the others")
    func lastFree() async throws {
        try await withTwoVirtualClients { fleet, one, other in
            for slot in 0..<40 where slot != 17 { await fleet.take("reports#\(slot)") }
            let semaphore = one.semaphore("reports", permits: 40)
            try await one.withLock("warm", ttl: ttl) { _ in }
            let before = await fleet.commands()
            for _ in 0..<10 { try await semaphore.withPermit(ttl: ttl) { #expect($0.slot == 17) } }
            // On three nodes: each permit is acquired, extended at most once and released, and all are surveyed once or twice.
            #expect(await fleet.commands() - before < 3 * (10 * 3 + 2 * 40 + 20))
            let last = try #require(try await semaphore.tryAcquire(ttl: ttl, options: .manual))
            let none = try await other.semaphore("reports", permits: 40).tryAcquire(ttl: ttl, options: .manual)
            #expect(none == nil)
            await last.lease.release()
            let free = try await other.semaphore("reports", permits: 40).tryAcquire(ttl: ttl, options: .manual)
            #expect(free?.slot == 17)
            await free?.lease.release()
        }
    }

    @Test("a released permit is acquired even if its wait queue is empty", arguments: 0..<6)
    func anyOne(slot: Int) async throws {
        try await withTwoVirtualClients { fleet, one, other in
            for slot in 0..<6 { await fleet.take("reports#\(slot)") }
            let first = one.semaphore("reports", permits: 6)
            let second = other.semaphore("reports", permits: 6)
            let waiting = [first, second].map { semaphore in
                Task { try await semaphore.acquire(ttl: ttl, waiting: .seconds(50), options: .manual) }
            }
            try await fleet.clock.sleep(for: .milliseconds(30))
            await fleet.free("reports#\(slot)")
            await fleet.free("reports#\((slot + 1) % 6)")
            for task in waiting {
                let permit = try await task.value
                #expect(permit.slot == slot || permit.slot == (slot + 1) % 6)
                await permit.lease.release()
            }
        }
    }

    @Test("a thousand permits that are all taken cost a waiting process a few commands a second")
    func quietWaiting() async throws {
        try await withTwoVirtualClients(seeds: 0..<2) { fleet, one, _ in
            for slot in 0..<1_024 { await fleet.take("reports#\(slot)") }
            let semaphore = one.semaphore("reports", permits: 1_024)
            let before = await fleet.commands()
            let errors = await withTaskGroup(of: RedlockError?.self) { group in
                for _ in 0..<100 {
                    group.addTask {
                        do throws(RedlockError) { _ = try await semaphore.acquire(ttl: ttl, waiting: .seconds(3), options: .manual) } catch
                        { return error }
                        return nil
                    }
                }
                return await group.reduce(into: []) { $0.append($1) }
            }
            #expect(errors.allSatisfy { $0?.code == .contended && $0?.resource == "reports" })
            #expect(errors[0]?.message == "all 1024 permits of \"reports\" are held; try again later")
            // The first survey of 1024 keys on three nodes, and then some 20 commands a second for each.
            #expect(await fleet.commands() - before < 3 * (1_024 + 200))
        }
    }

    @Test("the calls of one process get permits in the order in which they were made")
    func turns() async throws {
        try await withTwoVirtualClients { fleet, one, _ in
            let semaphore = one.semaphore("reports", permits: 2)
            let held = [try await semaphore.acquire(ttl: ttl, options: .manual), try await semaphore.acquire(ttl: ttl, options: .manual)]
            let order = Shared<[Int]>([])
            try await withThrowingTaskGroup { group in
                for number in 0..<5 {
                    group.addTask {
                        try await semaphore.withPermit(ttl: ttl, waiting: .seconds(50)) { _ in order.withLock { $0.append(number) } }
                    }
                    try await fleet.clock.sleep(for: .milliseconds(20))
                }
                await held[1].lease.release()
                try await group.waitForAll()
            }
            #expect(order.withLock { $0 } == [0, 1, 2, 3, 4])
            await held[0].lease.release()
        }
    }

    @Test("clients that wait for the permits' locks by name take turns with the semaphore's callers")
    func sharedWithPlainLocks() async throws {
        try await withTwoVirtualClients { fleet, one, other in
            let slotsInUse = Shared<Set<Int>>([])
            /// Takes turns of 100 ms for three seconds, and returns how many it got.
            @Sendable func turns(_ take: (_ work: @escaping @Sendable (Int) async throws -> Void) async throws -> Void) async throws -> Int
            {
                var count = 0
                while fleet.elapsed < .seconds(3) {
                    try await take { slot in
                        #expect(slotsInUse.withLock { $0.insert(slot).inserted }, "two hold permit \(slot)")
                        try await fleet.clock.sleep(for: .milliseconds(100))
                        slotsInUse.withLock { _ = $0.remove(slot) }
                    }
                    count += 1
                }
                return count
            }
            let semaphore = one.semaphore("reports", permits: 3)
            let byName = (0..<3).map { slot in
                Task {
                    try await turns { work in
                        try await other.withLock("reports#\(slot)", ttl: ttl, waiting: .seconds(50)) { try await work(slot) }
                    }
                }
            }
            let byPermit = (0..<3).map { _ in
                Task {
                    try await turns { work in try await semaphore.withPermit(ttl: ttl, waiting: .seconds(50)) { try await work($0.slot) } }
                }
            }
            var counts: [Int] = []
            for task in byName + byPermit { counts.append(try await task.value) }
            // Three permits have 90 turns in that time, which is 15 for each task.
            #expect(counts.allSatisfy { $0 >= 6 }, "\(counts)")
            #expect(counts.reduce(0, +) >= 90, "a permit was idle: \(counts)")
        }
    }

    @Test("a call inside all permits of its own task does not wait for itself")
    func nested() async throws {
        try await withTwoVirtualClients { fleet, one, _ in
            let semaphore = one.semaphore("reports", permits: 1)
            let error = await #expect(throws: RedlockError.self) {
                try await semaphore.withPermit(ttl: ttl) { _ in try await semaphore.withPermit(ttl: ttl) { _ in } }
            }
            #expect(error?.code == .nested && error?.resource == "reports" && error?.message.contains("#") == false)
            let none = try await semaphore.withPermit { try await semaphore.withPermitIfAvailable {} == nil }
            #expect(none)
            // A task that the body starts waits for it.
            let task = try await semaphore.withPermit { _ in
                let before = await fleet.commands()
                let task = Task { try await semaphore.acquire(waiting: .seconds(50)) }
                try await fleet.advance(until: "the task requests a permit") { await fleet.commands() > before }
                return task
            }
            await (try await task.value).release()
        }
    }

    @Test("calls that wait end with the client, and when they are cancelled")
    func endOfWaiting() async throws {
        try await withTwoVirtualClients { fleet, one, _ in
            await fleet.take("reports#0")
            let semaphore = one.semaphore("reports", permits: 1)
            let tasks = (0..<3).map { _ in Task { try await semaphore.acquire(ttl: ttl, waiting: .seconds(600), options: .manual) } }
            await fleet.settle()
            tasks[1].cancel()
            #expect(await #expect(throws: RedlockError.self) { try await tasks[1].value }?.code == .cancelled)
            await one.shutdown()
            for task in [tasks[0], tasks[2]] {
                #expect(await #expect(throws: RedlockError.self) { try await task.value }?.code == .shutDown)
            }
        }
    }

    #if Services || Metrics
    @Test("each permit counts as one grant, and no try as a failure")
    func metrics() async throws {
        try await withTwoVirtualClients { fleet, _, _ in
            let metrics = TestMetrics()
            let redlock = try withMetricsFactory(metrics) { try Redlock(configuration: fleet.configuration) }
            let semaphore = redlock.semaphore("reports", permits: 3)
            try await withThrowingTaskGroup { group in
                for _ in 0..<60 { group.addTask { try await semaphore.withPermit(ttl: ttl, waiting: .seconds(50)) { _ in } } }
                try await group.waitForAll()
            }
            await fleet.take("reports#0")
            await fleet.take("reports#1")
            await fleet.take("reports#2")
            let none = try await semaphore.tryAcquire(ttl: ttl, options: .manual)
            #expect(none == nil)
            await redlock.shutdown()
            func calls(_ outcome: String) -> Int? {
                metrics.timers(label: "redlock_acquire_duration_seconds", dimensions: [("outcome", outcome)]).first?.values.count
            }
            try await fleet.withClockStopped { try await eventually("the last report") { calls("contended") == 1 } }
            #expect(calls("granted") == 60)
            #expect(calls("cancelled") == 0 && calls("unreachable") == 0)
        }
    }
    #endif
}
