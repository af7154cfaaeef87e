import NIOCore
import RedlockCore
import RedlockNode
import Synchronization
import VirtualTime

/// The thread of a test in virtual time. All tasks of the test run here, and the nodes and clients of its fleets.
///
/// `pass` moves the clock, and everything that is due until then happens at once and in order. While all tasks wait and nobody moves the
/// clock, it either follows real time or skips to the next event. What other threads bring happens when it arrives.
final class VirtualThread: @unchecked Sendable {
    @TaskLocal static var current: VirtualThread?

    /// When the test began.
    let start = ContinuousClock.now
    /// Nanoseconds since `start`. Other threads may read it.
    private let clock = Atomic<Int64>(0)
    private let arrivals = Arrivals()
    private let tasks: CapturedTasks
    private var queue = EventQueue()
    let sleepers = Sleepers()
    /// The nodes of all fleets, by their URLs.
    var nodes: [String: (FleetNode, VirtualLoop)] = [:]
    /// The entropy of clients, which may be called from any thread.
    private let random: Mutex<Jitter>
    /// Nil if everything happens in the order in which it became ready.
    let shuffler: Shuffler?

    /// The calls of `pass` that have not returned. Some never do, if the test ends first.
    private var passages: [(until: Int64, end: UnsafeContinuation<Void, Never>)] = []

    private let skipsIdleTime: Bool
    /// How many calls keep the clock from moving by itself.
    private var clockStops = 0
    /// Where the clock began to follow real time.
    private var anchor = (real: NIODeadline.now(), virtual: Int64(0))
    /// The clock may be ahead of real time by this much, so that short waits cost no time.
    private static let lead = TimeAmount.milliseconds(10)

    /// How many jobs run before the next event gets a turn, because a task may yield until something happens.
    private static let jobsPerStep = 10_000
    /// What each ready task adds to `jobsPerStep`, so that a crowd of tasks is not taken for a task that spins.
    private static let jobsPerReadyTask = 20

    private let limit: Duration
    private let watchdog = Watchdog()
    /// A shorter limit for one job would fail sound tests on a busy machine.
    private static let shortestWatchdogLimit = Duration.seconds(2)
    private var failure: TestFleetError?
    private var isOver = false

    private init(skipsIdleTime: Bool, seed: UInt64, limit: Duration) {
        self.skipsIdleTime = skipsIdleTime
        self.limit = limit
        tasks = CapturedTasks(runHere: arrivals.add)
        random = Mutex(Jitter(seed: seed &+ 1))
        shuffler = seed == 0 ? nil : Shuffler(seed: ~seed)
    }

    // MARK: The test

    /// Runs a test on a thread of its own. `TestFleet.inVirtualTime` explains the parameters.
    static func run<Value: Sendable>(
        skipsIdleTime: Bool, seed: UInt64, waiting limit: Duration, _ body: @escaping @Sendable () async throws -> Value
    ) async throws -> Value {
        guard CapturedTasks.isSupported else { throw TestFleetError.unsupported }
        let thread = VirtualThread(skipsIdleTime: skipsIdleTime, seed: seed, limit: limit)
        let environment = thread.environment
        let test = Task(executorPreference: thread.tasks) {
            defer { thread.isOver = true }
            return try await $current.withValue(thread) { try await ClientEnvironment.$current.withValue(environment) { try await body() } }
        }
        let failure: TestFleetError? = await withTaskCancellationHandler {
            await thread.supervise { test.cancel() }
        } onCancel: {
            test.cancel()
        }
        if let failure { throw failure }
        return try await test.value
    }

    /// Starts the thread, and returns when it ends or is stuck.
    private func supervise(cancel: @escaping @Sendable () -> Void) async -> TestFleetError? {
        await withCheckedContinuation { (continuation: CheckedContinuation<TestFleetError?, Never>) in
            let caller = Mutex(Optional(continuation))
            let finish: @Sendable (TestFleetError?) -> Void = { failure in caller.withLock { $0.take() }?.resume(returning: failure) }
            let jobLimit = max(limit, Self.shortestWatchdogLimit)
            watchdog.start(limit: jobLimit) { [weak self] in
                guard let self else { return }
                let stall = TestFleetError.busyLoop(for: jobLimit, clock: .nanoseconds(now))
                fail(stall)
                finish(stall)
                cancel()
            }
            let work = { @Sendable in finish(self.work(cancel: cancel)) }
            // Without a thread of its own, it borrows the caller's.
            if SystemThread.start(work) != 0 { work() }
        }
    }

    /// Ends the test with this error, unless it has failed already. May be called from any thread.
    func fail(_ error: TestFleetError) { run { self.failure = self.failure ?? error } }

    /// Runs everything until the test ends or fails.
    private func work(cancel: () -> Void) -> TestFleetError? {
        tasks.capture {
            var budget = WaitBudget(limit: .nanoseconds(Self.nanoseconds(limit)))
            while !isOver, failure == nil {
                step(&budget)
                if !isOver { check(budget) }
            }
            if !isOver { cancel() }
            end()
        }
        watchdog.idle()
        return failure
    }

    private func check(_ budget: WaitBudget) {
        if budget.isSpent {
            fail(.timeout(after: limit, clock: .nanoseconds(now), skipsIdleTime: skipsIdleTime, nodes: nodes.values.map(\.0)))
        } else if budget.isSpinning {
            fail(.busyLoop(for: limit, clock: .nanoseconds(now)))
        }
    }

    /// Runs the tasks that are ready, and then one event.
    private func step(_ budget: inout WaitBudget) {
        for arrival in arrivals.take() { arrival.body() }
        budget.worked(steps: runReadyJobs() + 1)
        guard !isOver else { return }
        let allTasksWait = tasks.readyCount == 0
        let before = now
        runNextEvent(&budget)
        let isClockAwaited = !passages.isEmpty || !sleepers.isEmpty
        if allTasksWait, now > before || !isClockAwaited { budget.progressed() }
    }

    /// Returns how many jobs have run.
    private func runReadyJobs() -> Int {
        var count = 0
        var mostReady = 0
        while tasks.readyCount > 0, count < Self.jobsPerStep + mostReady * Self.jobsPerReadyTask {
            mostReady = max(mostReady, tasks.readyCount)
            if let shuffler { tasks.prefer(at: shuffler.index(below: tasks.readyCount)) }
            watchdog.beat()
            _ = tasks.runNext()
            count += 1
        }
        return count
    }

    private func runNextEvent(_ budget: inout WaitBudget) {
        let next = queue.nextTime ?? .max
        if next <= now { return happen() }
        if shuffler?.deliverNext() == true { return }
        if let index = passages.indices.min(by: { passages[$0].until < passages[$1].until }) {
            if passages[index].until < next { endPassage(at: index) } else { happen() }
        } else if next > Self.endOfTime || clockStops > 0 {
            if tasks.readyCount == 0 { waitForArrival(atMost: budget.remaining, &budget) }
        } else if skipsIdleTime {
            budget.skipped()
            happen()
        } else {
            let wait = anchor.real + .nanoseconds(min(next - anchor.virtual, Self.longest)) - Self.lead - .now()
            if wait > .zero { waitForArrival(atMost: min(wait, budget.remaining), &budget) } else { happen() }
        }
    }

    private func endPassage(at index: Int) {
        let passage = passages.remove(at: index)
        now = max(now, passage.until)
        anchor = (real: .now(), virtual: now)
        passage.end.resume()
    }

    private func waitForArrival(atMost span: TimeAmount, _ budget: inout WaitBudget) {
        let start = NIODeadline.now()
        watchdog.idle()
        arrivals.wait(for: span)
        budget.waited(for: .now() - start)
    }

    private func happen() {
        guard let event = queue.pop() else { return }
        now = max(now, event.time)
        watchdog.beat()
        event.body()
    }

    /// Lets clients that nobody uses any more give their locks back, and forgets the rest.
    private func end() {
        let end = now + Self.nanoseconds(.seconds(60))
        for _ in 0..<100_000 {
            watchdog.beat()
            if tasks.runNext() || shuffler?.deliverNext() == true { continue }
            guard let next = queue.nextTime, next <= end else { break }
            happen()
        }
        arrivals.close()
        sleepers.removeAll()
        queue = EventQueue()
        nodes = [:]
        passages = []
    }

    // MARK: Time

    private(set) var now: Int64 {
        get { clock.load(ordering: .relaxed) }
        set { clock.store(newValue, ordering: .relaxed) }
    }

    /// About three years, so that no sum overflows.
    static let longest: Int64 = 100_000_000_000_000_000

    /// About a hundred years. The clock goes no further, for the same reason.
    private static let endOfTime = 30 * longest

    /// A span between zero and `longest`.
    static func nanoseconds(_ span: Duration) -> Int64 { min(max(Nanoseconds(span).count, 0), longest) }

    /// Lets time pass at once. Returns when everything has happened that is due until then.
    func pass(_ span: Duration) async {
        await withUnsafeContinuation { end in
            run { self.passages.append((min(self.now + Self.nanoseconds(span), Self.endOfTime), end)) }
        }
    }

    /// Moves only the clock of sleepers, and wakes each at its time.
    func fastForward(_ span: Duration) async {
        let end = min(sleepers.now(at: now) + Self.nanoseconds(span), Self.endOfTime)
        var hasWoken = true
        while hasWoken {
            await pass(.zero)
            hasWoken = await withCheckedContinuation { result in
                run { result.resume(returning: self.sleepers.fastForward(toward: end, on: self)) }
            }
        }
    }

    /// Keeps the clock from moving by itself until `startClock`.
    func stopClock() { run { self.clockStops += 1 } }

    func startClock() {
        run {
            self.clockStops -= 1
            self.anchor = (real: .now(), virtual: self.now)
        }
    }

    func plan(at time: Int64, _ body: @escaping () -> Void) { queue.push(at: time, body) }

    var isHere: Bool { tasks.isHere }

    /// Runs `body` here: at once, or soon if the caller is on another thread.
    func run(_ body: @escaping () -> Void) { if isHere { body() } else { arrivals.add(body) } }

    // MARK: Nodes and clients

    func addNodes(_ numbers: Range<Int>) -> [FleetNode] {
        let fleet = nodes.count
        return numbers.map { number in
            let loop = VirtualLoop(VirtualProcess(on: self))
            // The path of a socket that nobody has, so that no client outside of the test reaches anything.
            let url = "redis+unix:///TestFleet/node\(fleet + number + 1)"
            let node = FleetNode(number: number, url: url, on: loop) { self.wallClock }
            nodes[url] = (node, loop)
            return node
        }
    }

    /// What all wall clocks show at the beginning: 2027, in nanoseconds since 1970.
    private static let epoch: Int64 = 1_800_000_000_000_000_000

    /// Wall time of clients and nodes.
    var wallClock: Instant { Instant(nanoseconds: Self.epoch + now) }

    private var environment: ClientEnvironment {
        var environment = ClientEnvironment(
            now: { Instant(nanoseconds: self.now + VirtualProcess.origin) }, wallClock: { self.wallClock.nanoseconds / 1_000 },
            entropy: { memory in
                for index in memory.indices { memory[index] = UInt8(truncatingIfNeeded: self.random.withLock { $0.next() }) }
            },
            transport: self, runUserCode: { job in self.run { self.plan(at: self.now, job) } },
            makeEventLoop: { VirtualLoop(VirtualProcess(on: self)) })
        environment.taskExecutor = tasks
        return environment
    }
}
