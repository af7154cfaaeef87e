import NIOCore
public import Redlock
import VirtualTime

extension TestFleet {
    /// Runs a test whose clock you can move.
    ///
    /// ``advance(by:)`` moves the clock. Leases then expire, nodes vote again and bodies are cancelled, in milliseconds and in the same order
    /// every time. Clients and fleets that `body` makes are in virtual time, too.
    ///
    /// `Task.sleep` takes real time, also here. So let your code sleep on a clock of its own, and give it ``clock`` in tests:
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
    /// While the test runs, the kit uses the runtime's `swift_task_enqueueGlobal_hook`. It passes the jobs of other threads on to the hook
    /// that was there before, and restores that one when no test in virtual time is left.
    ///
    /// - Parameters:
    ///   - nodes: how many, 5 by default, and 32 at most.
    ///   - skipsIdleTime: what the clock does while all tasks wait. If true, it jumps to the next timer, so a wait for a lock costs almost no
    ///     real time. If false, it follows real time, which suits code that uses `Task.sleep` or other threads.
    ///   - seed: with 0, tasks run in the order in which they become ready. Any other seed shuffles the tasks that are ready, and the messages
    ///     on different connections. The same seed gives the same order.
    ///   - limit: for how long the test may wait in real time, and for how long a task may keep the clock from moving.
    ///   - body: the test.
    /// - Throws: what `body` throws, or an error that says what the test waits for, that a task spins, or how the fleet was misused.
    @concurrent public static func inVirtualTime<Value: Sendable>(
        nodes: Int = 5, skipsIdleTime: Bool = false, seed: Int = 0, waiting limit: Duration = .seconds(10),
        _ body: @escaping @Sendable (TestFleet) async throws -> Value
    ) async throws -> Value {
        try await VirtualThread.run(skipsIdleTime: skipsIdleTime, seed: UInt64(truncatingIfNeeded: seed), waiting: limit) {
            try await body(TestFleet(nodes: nodes))
        }
    }

    /// Lets this much time pass. Returns when everything has happened that is due until then.
    ///
    /// Outside of ``inVirtualTime(nodes:skipsIdleTime:seed:waiting:_:)``, it waits.
    public func advance(by span: Duration) async {
        if let thread { await thread.pass(span) } else { try? await Task.sleep(for: span) }
    }

    /// Moves only ``clock``, for tests of days or weeks. Code that sleeps on it wakes at each of its times, in order.
    ///
    /// No time passes for clients and nodes: nothing expires, no wait for a lock ends, and whoever leads keeps the lead. So the cost is
    /// that of your code alone, while ``advance(by:)`` also runs every extension and every poll of a waiting client.
    ///
    /// Outside of virtual time, it waits.
    public func fastForward(by span: Duration) async {
        if let thread { await thread.fastForward(span) } else { await advance(by: span) }
    }

    /// Runs work that takes real time, such as a query or a call on `@MainActor`, while the clock does not move by itself.
    ///
    /// So the result does not depend on how long the work takes. ``advance(by:)`` still moves the clock. Outside of virtual time, this
    /// only runs `body`.
    public func withClockStopped<Value, Failure>(_ body: () async throws(Failure) -> Value) async throws(Failure) -> Value {
        thread?.stopClock()
        defer { thread?.startClock() }
        return try await body()
    }

    /// How far ``clock`` has moved since the test began. Outside of virtual time, the time since the fleet was made.
    public var elapsed: Duration { thread.map { .nanoseconds($0.sleepers.now(at: $0.now)) } ?? createdAt.duration(to: .now) }

    /// The clock that ``advance(by:)`` moves, for code that sleeps.
    public var clock: any Clock<Duration> { thread.map { FleetClock(thread: $0) } ?? ContinuousClock() }

    /// Freezes a client as a paused process or virtual machine does: it extends nothing, and cancels no body, until ``resume(_:)``.
    ///
    /// The code that uses the client goes on. So a test can do what a late holder does, while another client has the lock.
    /// This needs virtual time.
    public func pause(_ redlock: Redlock) async { await onClient(redlock) { $0.pause() } }

    /// Lets a frozen client go on. It learns at once what it has missed.
    public func resume(_ redlock: Redlock) async { await onClient(redlock) { $0.resume() } }

    private func onClient(_ redlock: Redlock, _ body: @escaping @Sendable (VirtualProcess) -> Void) async {
        guard let thread, redlock.eventLoops.allSatisfy({ $0 is VirtualLoop }) else {
            return await fail(TestFleetError(description: "only a client that was made in TestFleet.inVirtualTime can be paused"))
        }
        await thread.pass(.zero)
        thread.run {
            for loop in redlock.eventLoops { if let process = (loop as? VirtualLoop)?.timers as? VirtualProcess { body(process) } }
        }
        await thread.pass(.zero)
    }
}
