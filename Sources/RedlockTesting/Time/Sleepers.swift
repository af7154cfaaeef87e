import Synchronization

/// One call of `VirtualClock.sleep`. Only the test's thread accesses its mutable state.
final class Sleeper: @unchecked Sendable {
    /// When the sleep ends, in nanoseconds on the fleet's clock.
    let deadline: Int64
    fileprivate var continuation: UnsafeContinuation<Void, Never>?
    fileprivate var isAwake = false
    /// The order in which this task went to sleep on the test clock. Of tasks with equal deadlines, the earlier one
    /// wakes first.
    fileprivate var order = 0

    init(deadline: Int64) { self.deadline = deadline }
}

/// The tasks that sleep on `TestFleet.clock`. Only `now(at:)` may be called outside of the test's thread.
///
/// That clock shows the *lock time*, which clients and nodes see, plus the total of all `fastForward` calls.
final class Sleepers: @unchecked Sendable {
    private let fastForwarded = Atomic<Int64>(0)
    private var sleeping: [Int: Sleeper] = [:]
    private var lastOrder = 0

    var isEmpty: Bool { sleeping.isEmpty }

    /// Converts the time of clients and nodes to the reading of `TestFleet.clock`, both in nanoseconds.
    func now(at lockTime: Int64) -> Int64 { lockTime + fastForwarded.load(ordering: .relaxed) }

    /// Schedules the wake-up of `sleeper`, or resumes it at once if its task was already cancelled.
    func add(_ sleeper: Sleeper, _ continuation: UnsafeContinuation<Void, Never>, on thread: VirtualThread) {
        if sleeper.isAwake {
            continuation.resume()
            return
        }
        lastOrder += 1
        sleeper.order = lastOrder
        sleeper.continuation = continuation
        sleeping[lastOrder] = sleeper
        scheduleWakeUp(of: sleeper, on: thread)
    }

    /// Resumes a sleeping task. Repeated calls for the same sleeper do nothing.
    func wake(_ sleeper: Sleeper) {
        sleeper.isAwake = true
        sleeping[sleeper.order] = nil
        sleeper.continuation.take()?.resume()
    }

    /// Moves `TestFleet.clock` forward without letting time pass for clients and nodes. It stops at the next
    /// deadline of a sleeping task and wakes that task, or stops at `end` if that is earlier.
    ///
    /// - Returns: whether a task woke.
    func fastForward(toward end: Int64, on thread: VirtualThread) -> Bool {
        let due = sleeping.values.filter { $0.deadline <= end }.min { ($0.deadline, $0.order) < ($1.deadline, $1.order) }
        fastForwarded.add(max((due?.deadline ?? end) - now(at: thread.now), 0), ordering: .relaxed)
        if let due {
            wake(due)
            return true
        }
        // Wake-ups are scheduled in lock time, so the remaining ones would fire too late after this jump.
        for sleeper in sleeping.values.sorted(by: { $0.order < $1.order }) { scheduleWakeUp(of: sleeper, on: thread) }
        return false
    }

    /// Forgets the tasks that still sleep when the test is over.
    func removeAll() { sleeping = [:] }

    private func scheduleWakeUp(of sleeper: Sleeper, on thread: VirtualThread) {
        let lockTime = sleeper.deadline - fastForwarded.load(ordering: .relaxed)
        thread.schedule(at: max(lockTime, thread.now)) { self.wake(sleeper) }
    }
}
