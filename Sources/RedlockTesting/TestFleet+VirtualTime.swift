import NIOCore
public import Redlock
import RedlockCore
import VirtualTime

#if canImport(FoundationEssentials)
public import FoundationEssentials
#else
public import Foundation
#endif

extension TestFleet {
    /// Runs a test in virtual time, with a new fleet whose clock the test controls.
    ///
    /// ``advance(by:)`` moves the clock. Leases then expire, quarantines end and lock bodies are cancelled, within
    /// milliseconds of real time and in a deterministic order. Clients and fleets that `body` creates also use virtual time.
    ///
    /// `Task.sleep` still takes real time. Let your code sleep on an injected clock, and pass it ``clock`` in tests:
    ///
    /// ```swift
    /// struct Poller {
    ///     var clock: any Clock<Duration> = ContinuousClock()
    ///     func run() async throws { try await clock.sleep(for: .seconds(60)) }
    /// }
    /// let poller = Poller(clock: fleet.clock)
    /// ```
    ///
    /// The test, its child tasks and the bodies of locks run on one thread. `@MainActor` and whatever works on threads of its own, such as a
    /// server or a database, take real time. Await such work inside ``withClockStopped(_:)``.
    ///
    /// While the test runs, the kit installs the runtime's `swift_task_enqueueGlobal_hook`. Jobs of other threads are
    /// forwarded to the previous hook, which is restored when the last test in virtual time ends.
    ///
    /// - Parameters:
    ///   - nodes: the number of nodes: 5 by default, and 32 at most.
    ///   - start: what the wall clocks of nodes and clients show when the test begins, in the years 1971 to 2099. By default,
    ///     2027-01-15 08:00 UTC.
    ///   - skipsIdleTime: what the clock does while all tasks wait. If true, it jumps to the next timer, so a wait for a lock costs almost no
    ///     real time. If false, it follows real time, which suits code that uses `Task.sleep` or other threads.
    ///   - seed: with 0, tasks run in the order in which they become ready. Any other seed shuffles the tasks that are ready, and the messages
    ///     on different connections. The same seed gives the same order.
    ///   - limit: how long the test may wait in real time, and how long a busy task may keep the clock from moving.
    ///   - body: the test, which receives the fleet.
    /// - Returns: what `body` returns.
    /// - Throws: what `body` throws, or an error that says what the test waits for, that a task spins, or how the fleet was misused.
    @concurrent public static func inVirtualTime<Value: Sendable>(
        nodes: Int = 5, startingAt start: Date? = nil, skipsIdleTime: Bool = false, seed: Int = 0, waiting limit: Duration = .seconds(10),
        _ body: @escaping @Sendable (TestFleet) async throws -> Value
    ) async throws -> Value {
        let seconds = start?.timeIntervalSince1970 ?? defaultStart
        guard InProcessNode.clockRange.contains(seconds) else { throw TestFleetError.clockOutOfRange("the date in startingAt:") }
        let epoch = Nanoseconds.milliseconds(Int64((seconds * 1_000).rounded())).count
        let seed = UInt64(truncatingIfNeeded: seed)
        return try await VirtualThread.run(epoch: epoch, skipsIdleTime: skipsIdleTime, seed: seed, waiting: limit) {
            try await body(TestFleet(nodes: nodes))
        }
    }

    /// The start date of a test that chooses none, in seconds since 1970.
    private static let defaultStart = 1_800_000_000.0

    /// Advances virtual time by `span`, and returns when every timer and message that is due by then has been processed.
    ///
    /// Until the last two minutes of the span, clients check idle nodes once a minute instead of every two seconds. So a
    /// day of periodic jobs takes seconds.
    ///
    /// Outside of ``inVirtualTime(nodes:startingAt:skipsIdleTime:seed:waiting:_:)``, this call sleeps for `span` in real time.
    public func advance(by span: Duration) async {
        if let thread {
            await thread.advance(by: span)
        } else {
            try? await Task.sleep(for: span)
        }
    }

    /// Advances only ``clock``, for tests that span days or weeks. Tasks that sleep on it wake at their deadlines, in order.
    ///
    /// No time passes for clients and nodes: nothing expires, no wait for a lock ends, and the leader stays the leader. So the cost is
    /// that of your code alone, while ``advance(by:)`` also runs every extension and every poll of a waiting client.
    ///
    /// Outside of virtual time, this call sleeps for `span` in real time.
    public func fastForward(by span: Duration) async {
        if let thread {
            await thread.fastForward(span)
        } else {
            await advance(by: span)
        }
    }

    /// Runs work that takes real time, such as a query or a call on `@MainActor`, without letting virtual time advance by itself.
    ///
    /// The test's result then does not depend on how long the work takes. ``advance(by:)`` still moves the clock. Outside of virtual time, this
    /// only runs `body`.
    public func withClockStopped<Value, Failure>(_ body: () async throws(Failure) -> Value) async throws(Failure) -> Value {
        thread?.stopClock()
        defer { thread?.startClock() }
        return try await body()
    }

    /// How far ``clock`` has moved since the test began. Outside of virtual time, the real time since the fleet was created.
    public var elapsed: Duration {
        guard let thread else { return createdAt.duration(to: .now) }
        return .nanoseconds(thread.sleepers.now(at: thread.now))
    }

    /// The true date and time, which the nodes' clocks show unless the test has stepped them.
    ///
    /// ``advance(by:)`` moves it, and ``fastForward(by:)`` does not. Outside of virtual time, it is this machine's time.
    public var date: Date {
        guard let thread else { return Date() }
        // Dividing the whole time would round, and put some midnights into the day before.
        let (seconds, nanoseconds) = thread.wallClock.nanoseconds.quotientAndRemainder(dividingBy: 1_000_000_000)
        return Date(timeIntervalSince1970: Double(seconds) + Double(nanoseconds) / 1e9)
    }

    /// The clock that ``advance(by:)`` moves, to inject into code that sleeps. Outside of virtual time, a `ContinuousClock`.
    public var clock: any Clock<Duration> { thread.map { VirtualClock(thread: $0) } ?? ContinuousClock() }

    /// Freezes a client, as if its process were paused: it extends no lease and cancels no lock body until
    /// ``resume(_:)-(Redlock)``.
    ///
    /// The code that uses the client keeps running, so a test can act as a stale holder while another client has the lock.
    /// The client must have been created in virtual time; otherwise the test fails.
    ///
    /// A call of a frozen client cannot return. So that the test can end, the client resumes by itself if a call waits for it
    /// while nothing advances the clock, sleeps on it or waits for a lock: after five virtual minutes with `skipsIdleTime`,
    /// and otherwise after a tenth of `waiting`.
    public func pause(_ redlock: Redlock) async { await onClient(redlock) { $0.freeze() } }

    /// Resumes a client that was frozen. The client immediately processes the timers and replies that it has missed.
    public func resume(_ redlock: Redlock) async { await onClient(redlock) { $0.resume() } }

    /// Kills a client, as if its process had crashed: its connections break, and it releases and stores nothing any more.
    ///
    /// Its locks stay on the nodes until they expire, and a run of a periodic job is left without an outcome. Swift cannot
    /// kill a task, so the client's bodies are cancelled, and its calls end as after a shutdown. To restart the process,
    /// create a new client.
    ///
    /// The client must have been created in virtual time; otherwise the test fails.
    public func kill(_ redlock: Redlock) async {
        guard await onClient(redlock, { $0.kill() }) else { return }
        await redlock.shutdown(grace: .zero)
        await advance(by: .zero)
    }

    /// Runs `body` for each of the client's event loops, with all pending events processed before and after.
    ///
    /// - Returns: false if the client is not in virtual time, which fails the test.
    @discardableResult
    private func onClient(_ redlock: Redlock, _ body: @escaping @Sendable (VirtualProcess) -> Void) async -> Bool {
        guard let thread, redlock.eventLoops.allSatisfy({ $0 is VirtualLoop }) else {
            await fail(TestFleetError(description: "only a client that was made in TestFleet.inVirtualTime can be paused or killed"))
            return false
        }
        await thread.advance(by: .zero)
        thread.run {
            for loop in redlock.eventLoops {
                if let process = (loop as? VirtualLoop)?.timers as? VirtualProcess { body(process) }
            }
        }
        await thread.advance(by: .zero)
        return true
    }
}
