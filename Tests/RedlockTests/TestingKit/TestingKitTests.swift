import Foundation
import Redlock
import RedlockTesting
import Synchronization
import TestSupport
import Testing

/// What the testing kit promises to the tests of services.
@Suite(.takesTurns, .timeLimit(.minutes(5))) struct TestingKitTests {
    /// Runs `body` in virtual time, and returns the text of the error that ends it.
    private func failure(
        skipsIdleTime: Bool = false, waiting limit: Duration = .seconds(10), _ body: @escaping @Sendable (TestFleet) async throws -> Void
    ) async -> String {
        do {
            try await TestFleet.inVirtualTime(nodes: 3, skipsIdleTime: skipsIdleTime, waiting: limit, body)
            return "no error"
        } catch {
            return "\(error)"
        }
    }

    // MARK: One thread

    private actor Counter {
        static let shared = Counter()
        private var count = 0

        func add() { count += 1 }
    }

    /// Work that makes a task leave the thread of the test.
    enum Detour: CaseIterable {
        case sleep, mainActor, sharedActor

        func take() async throws {
            switch self {
            case .sleep: try await Task.sleep(for: .microseconds(100))
            case .mainActor: await MainActor.run {}
            case .sharedActor:
                // A task on another thread uses the actor at the same time.
                DispatchQueue.global().async { Task { for _ in 0..<100 { await Counter.shared.add() } } }
                for _ in 0..<100 { await Counter.shared.add() }
            }
        }
    }

    @Test(arguments: LongChecks.cases(Detour.allCases)) func `a body comes back to the thread of the test`(after detour: Detour)
        async throws
    {
        for _ in 0..<20 {
            try await TestFleet.inVirtualTime(nodes: 3) { fleet in
                let redlock = try Redlock(configuration: fleet.configuration)
                let error = await #expect(throws: RedlockError.self) {
                    try await redlock.withLock("job") {
                        try await fleet.withClockStopped { try await detour.take() }
                        #expect(fleet.nodesRightNow(holding: "job") == 3, "it is nil on any other thread")
                        await fleet.take("job")
                        await fleet.advance(by: .seconds(9))
                        #expect(!Task.isCancelled)
                        await fleet.advance(by: .seconds(1))
                        #expect(Task.isCancelled)
                    }
                }
                #expect(error?.code == .lost)
            }
        }
    }

    @Test func `the clock is stopped for work that takes real time`() async throws {
        try await TestFleet.inVirtualTime(skipsIdleTime: true) { fleet in
            let redlock = try Redlock(configuration: fleet.configuration)
            let database = Database()
            try await redlock.withLock("stock") {
                // example: TestingYourService
                let stock = try await fleet.withClockStopped { try await database.stock(of: "tickets") }
                // end
                #expect(stock == 10)
            }
            #expect(fleet.elapsed == .zero)
        }
    }

    private struct Database {
        func stock(of item: String) async throws -> Int {
            try await Task.sleep(for: .milliseconds(20))
            return 10
        }
    }

    // MARK: The runtime's hook

    /// Stands for another test library that installs the global enqueue hook.
    private enum OtherLibrary {
        typealias Enqueue = @convention(thin) (UnownedJob) -> Void
        typealias Hook = @convention(thin) (UnownedJob, Enqueue) -> Void

        static let jobs = Atomic(0)
        nonisolated(unsafe) static let slot = dlsym(dlopen(nil, RTLD_LAZY), "swift_task_enqueueGlobal_hook")
        static var installedHook: UInt? { slot?.load(as: UInt.self) }

        static func installHook() {
            slot?.assumingMemoryBound(to: Hook?.self).pointee = { job, enqueue in
                OtherLibrary.jobs.add(1, ordering: .relaxed)
                enqueue(job)
            }
        }
    }

    /// This test runs in a process of its own, where no other test uses the hook.
    @Test func `the hook of another library gets the jobs of other threads, and is restored`() async {
        await #expect(processExitsWith: .success) {
            try await TestFleet.inVirtualTime { _ in #expect(OtherLibrary.installedHook != 0) }
            #expect(OtherLibrary.installedHook == 0)

            OtherLibrary.installHook()
            let theirs = OtherLibrary.installedHook
            try await TestFleet.inVirtualTime { _ in
                // The end of a second test must leave the hook to this one.
                try await TestFleet.inVirtualTime { _ in }
                #expect(OtherLibrary.installedHook != theirs)
                let before = OtherLibrary.jobs.load(ordering: .relaxed)
                await withCheckedContinuation { continuation in DispatchQueue.global().async { Task { continuation.resume() } } }
                let after = OtherLibrary.jobs.load(ordering: .relaxed)
                #expect(after > before)
            }
            #expect(OtherLibrary.installedHook == theirs)
        }
    }

    // MARK: Time that passes by itself

    @Test func `a lock that is taken, as the article shows it`() async throws {
        // example: TestingYourService
        try await TestFleet.inVirtualTime(skipsIdleTime: true) { fleet in
            let redlock = try Redlock(configuration: fleet.configuration)
            await fleet.take("orders/42")  // another client holds the lock
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.withLock("orders/42", waiting: .seconds(30)) {}
            }
            #expect(error?.code == .contended)
        }
        // end
    }

    @Test func `a wait may be longer than the real time that the test has`() async throws {
        try await TestFleet.inVirtualTime(nodes: 1, skipsIdleTime: true) { fleet in
            let redlock = try Redlock(configuration: fleet.configuration)
            await fleet.take("job", for: .seconds(600))
            let error = await #expect(throws: RedlockError.self) { try await redlock.withLock("job", waiting: .seconds(300)) {} }
            #expect(error?.code == .contended)
            #expect(fleet.elapsed > .seconds(299) && fleet.elapsed < .seconds(301))
        }
    }

    @Test func `a test that skips time forever says what it waits for`() async {
        let text = await failure(skipsIdleTime: true, waiting: .milliseconds(200)) { fleet in
            let redlock = try Redlock(configuration: fleet.configuration)
            await fleet.take("scheduler", for: .seconds(10_000_000))
            try await redlock.lead("scheduler") {}
        }
        #expect(text.contains("wait for the lock \"scheduler\""), "\(text)")
    }

    // MARK: Loops

    enum Fake: CaseIterable { case returnsAtOnce, yields, takesALock }

    @Test(arguments: LongChecks.cases(Fake.allCases)) func `a loop that never waits for time ends the test with a message`(fake: Fake) async
    {
        let text = await failure(waiting: .milliseconds(200)) { fleet in
            let redlock = try Redlock(configuration: fleet.configuration)
            async let leader: Void = redlock.lead("scheduler") {
                while !Task.isCancelled {
                    switch fake {
                    case .returnsAtOnce: break
                    case .yields: await Task.yield()
                    case .takesALock: try await redlock.withLock("tick") {}
                    }
                }
            }
            await fleet.advance(by: .seconds(3_600))
            try await leader
        }
        #expect(text.contains("without waiting for time to pass") && text.contains("sleep on fleet.clock"), "\(text)")
    }

    #if Services || ServiceLifecycle
    @Test func `a day with three candidates can be fast-forwarded, and a new leader is elected after it`() async throws {
        try await TestFleet.inVirtualTime { fleet in
            let polls = Shared([0, 0, 0])
            let candidates = try (0..<3).map { index in
                let redlock = try Redlock(configuration: fleet.configuration)
                let poller = Poller(clock: fleet.clock) { polls.withLock { $0[index] += 1 } }
                return Task { try await redlock.lead("scheduler") { try await poller.run() } }
            }
            await fleet.advance(by: .seconds(30))
            let commands = await fleet.commands()
            await fleet.fastForward(by: .seconds(86_400))
            #expect(polls.withLock { $0 } == [1_441, 0, 0])
            #expect(fleet.elapsed == .seconds(86_430))
            #expect(await fleet.commands() == commands)
            await fleet.advance(by: .seconds(30))
            #expect(polls.withLock { $0 } == [1_442, 0, 0], "the sleep that was under way ends on time")
            candidates[0].cancel()
            await fleet.advance(by: .seconds(1))
            #expect(polls.withLock { $0[1] + $0[2] } == 1)
            for candidate in candidates { candidate.cancel() }
        }
    }
    #endif

    // MARK: Seeds

    @Test func `each seed has an order of its own, and the same one every time`() async throws {
        func order(seed: Int) async throws -> [Int] {
            try await TestFleet.inVirtualTime(nodes: 3, skipsIdleTime: true, seed: seed) { fleet in
                let holders = Shared<[Int]>([])
                try await withThrowingTaskGroup { group in
                    for number in 0..<4 {
                        let redlock = try Redlock(configuration: fleet.configuration)
                        group.addTask { try await redlock.withLock("job") { holders.withLock { $0.append(number) } } }
                    }
                    try await group.waitForAll()
                }
                return holders.withLock { $0 }
            }
        }
        var orders: Set<[Int]> = []
        for seed in 0..<10 {
            let first = try await order(seed: seed)
            #expect(try await order(seed: seed) == first)
            #expect(first.sorted() == [0, 1, 2, 3])
            orders.insert(first)
        }
        #expect(orders.count >= 4)
    }

    // MARK: Mistakes

    private func expectPrefixIsOptional(in fleet: TestFleet) async throws {
        await fleet.take("early")
        try await withClient(of: fleet, { $0.keyPrefix = "shop:" }) { redlock in
            #expect(try await redlock.tryAcquire("early") == nil, "it was taken before the client existed")
            for name in ["a", "shop:a"] {
                await fleet.take(name)
                #expect(try await redlock.tryAcquire("a") == nil)
                await fleet.free(name)
                try await redlock.withLock("a") { #expect(await fleet.nodes(holding: name) >= 2) }
            }
        }
    }

    @Test func `a lock can be named with or without the key prefix`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3, skipsIdleTime: true) { try await expectPrefixIsOptional(in: $0) }
        try await expectPrefixIsOptional(in: TestFleet(nodes: 3))
    }

    @Test(arguments: [0, 4, Int.min]) func `a node that does not exist fails only its test`(number: Int) async {
        let text = await failure { await $0.kill(node: number) }
        #expect(text == "there is no node \(number); the nodes are 1 to 3")
    }

    @Test func `a mistake in real time is printed, and leaves the test without locks`() async throws {
        let exit = try await #require(processExitsWith: .success, observing: [\.standardErrorContent]) {
            try await withClient({ $0.waitingForNodes = .zero }) { fleet, redlock in
                await fleet.pause(redlock)
                let error = await #expect(throws: RedlockError.self) { try await redlock.acquire("job") }
                #expect(error?.code == .unreachable)
                await #expect(throws: (any Error).self) { try await fleet.restart(node: 0) }
            }
        }
        let printed = String(decoding: exit.standardErrorContent, as: UTF8.self)
        #expect(printed.contains("error: TestFleet ends all its nodes, because only a client that was made in"), "\(printed)")
    }

    @Test func `the example on TestFleet passes`() async throws {
        try await TestFleet.inVirtualTime { fleet in
            let redlock = try Redlock(configuration: fleet.configuration)
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.withLock("orders/42") {
                    await fleet.take("orders/42")  // another client has the lock now
                    await fleet.advance(by: .seconds(10))  // the client notices that, and cancels the body
                    #expect(Task.isCancelled)
                }
            }
            #expect(error?.code == .lost)
        }
    }
}
