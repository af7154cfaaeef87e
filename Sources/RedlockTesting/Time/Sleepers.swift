import Synchronization

/// One call of `FleetClock.sleep`. Its state belongs to the thread of the test.
final class Sleeper: @unchecked Sendable {
    /// When the sleep ends, in nanoseconds on the fleet's clock.
    let deadline: Int64
    fileprivate var continuation: UnsafeContinuation<Void, Never>?
    fileprivate var isAwake = false
    /// Sleepers with the same deadline wake in the order in which they began.
    fileprivate var order = 0

    init(deadline: Int64) { self.deadline = deadline }
}

/// The tasks that sleep on the fleet's clock. Everything but `now` belongs to the thread of the test.
///
/// The fleet's clock shows the time of clients and nodes, plus all that was fast-forwarded.
final class Sleepers: @unchecked Sendable {
    private let fastForwarded = Atomic<Int64>(0)
    private var sleeping: [Int: Sleeper] = [:]
    private var added = 0

    var isEmpty: Bool { sleeping.isEmpty }

    /// What the fleet's clock shows when clients and nodes have this time.
    func now(at lockTime: Int64) -> Int64 { lockTime + fastForwarded.load(ordering: .relaxed) }

    func add(_ sleeper: Sleeper, _ continuation: UnsafeContinuation<Void, Never>, on thread: VirtualThread) {
        guard !sleeper.isAwake else { return continuation.resume() }
        added += 1
        sleeper.order = added
        sleeper.continuation = continuation
        sleeping[added] = sleeper
        planWakeUp(of: sleeper, on: thread)
    }

    /// Ends a sleep, unless it has ended.
    func wake(_ sleeper: Sleeper) {
        sleeper.isAwake = true
        sleeping[sleeper.order] = nil
        sleeper.continuation.take()?.resume()
    }

    /// Moves only the fleet's clock: to the next deadline, where it wakes that sleeper, or else to `end`.
    ///
    /// - Returns: whether a sleeper woke.
    func fastForward(toward end: Int64, on thread: VirtualThread) -> Bool {
        let due = sleeping.values.filter { $0.deadline <= end }.min { ($0.deadline, $0.order) < ($1.deadline, $1.order) }
        fastForwarded.add(max((due?.deadline ?? end) - now(at: thread.now), 0), ordering: .relaxed)
        if let due {
            wake(due)
            return true
        }
        // The planned wake-ups are too late now.
        for sleeper in sleeping.values.sorted(by: { $0.order < $1.order }) { planWakeUp(of: sleeper, on: thread) }
        return false
    }

    /// Forgets the tasks that still sleep when the test is over.
    func removeAll() { sleeping = [:] }

    private func planWakeUp(of sleeper: Sleeper, on thread: VirtualThread) {
        let lockTime = sleeper.deadline - fastForwarded.load(ordering: .relaxed)
        thread.plan(at: max(lockTime, thread.now)) { self.wake(sleeper) }
    }
}
