import RedlockCore

/// The `Clock` behind `TestFleet.clock` in virtual time, on which the code under test sleeps.
struct VirtualClock: Clock {
    let thread: VirtualThread

    var now: ContinuousClock.Instant { thread.start + .nanoseconds(thread.sleepers.now(at: thread.now)) }
    var minimumResolution: Duration { .nanoseconds(1) }

    func sleep(until deadline: ContinuousClock.Instant, tolerance: Duration?) async throws {
        try Task.checkCancellation()
        let span = VirtualThread.nanoseconds(now.duration(to: deadline))
        let sleeper = Sleeper(deadline: thread.sleepers.now(at: thread.now) + span)
        await withTaskCancellationHandler {
            await withUnsafeContinuation { continuation in
                thread.run { thread.sleepers.add(sleeper, continuation, on: thread) }
            }
        } onCancel: {
            thread.run { thread.schedule(at: thread.now) { thread.sleepers.wake(sleeper) } }
        }
        try Task.checkCancellation()
    }
}
