/// The event loops of a test's frozen clients. Resumes those that would keep the test from ending.
///
/// **Problem.** A test ends by cancelling its tasks and shutting its clients down. Both wait for the client's event loop, so
/// a client that is still frozen would hang the test. The scheduler cannot see what a task waits for.
///
/// **Idea.** A test that wants a client to stay frozen makes time pass on purpose: it advances the clock, sleeps on it, or
/// waits for a lock. If it does none of that for `patience`, while a task has called the frozen client, the client resumes.
///
/// Only the test's thread uses this class.
final class FrozenClients {
    /// How often the clients are checked within `patience`.
    private static let checksPerPatience: Int64 = 10

    /// In nanoseconds of virtual time.
    private let patience: Int64
    private var processes: [VirtualProcess] = []
    private var isChecking = false
    /// The latest virtual time at which nothing suggested that the test is stuck on a frozen client.
    private var lastActiveAt: Int64 = 0

    init(patience: Duration) { self.patience = max(VirtualThread.nanoseconds(patience), Self.checksPerPatience) }

    var isEmpty: Bool { processes.isEmpty }

    func add(_ process: VirtualProcess, on thread: VirtualThread) {
        processes.append(process)
        lastActiveAt = thread.now
        if !isChecking { scheduleCheck(on: thread) }
    }

    func remove(_ process: VirtualProcess) { processes.removeAll { $0 === process } }

    /// Forgets all clients, which stay frozen.
    func removeAll() { processes = [] }

    /// Records that the test controls the clock at this virtual time.
    func recordActivity(at time: Int64) { lastActiveAt = time }

    private func scheduleCheck(on thread: VirtualThread) {
        isChecking = true
        let start = thread.endOfAdvances
        thread.schedule(at: start + patience / Self.checksPerPatience) { self.check(on: thread) }
    }

    private func check(on thread: VirtualThread) {
        isChecking = false
        let awaited = processes.filter(\.isAwaited)
        let isLockAwaited = thread.nodes.values.contains { !$0.node.waitedFor.isEmpty }
        if awaited.isEmpty || isLockAwaited || thread.isClockControlled { lastActiveAt = thread.now }
        if thread.now - lastActiveAt >= patience {
            for process in awaited { process.resume() }
        }
        if !isEmpty { scheduleCheck(on: thread) }
    }
}
