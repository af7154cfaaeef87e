import VirtualTime

/// The timers of one virtual event loop, which runs a node or a client's quorum coordinator. A test can freeze it.
final class VirtualProcess: VirtualTimers {
    /// The reading of every monotonic clock when the test begins, in nanoseconds.
    static let origin: Int64 = 1_000_000_000_000

    private let thread: VirtualThread
    private var isPaused = false
    /// The timers and message deliveries that became due while the test had frozen this event loop, in order.
    private var deferred: [() -> Void] = []

    init(on thread: VirtualThread) { self.thread = thread }

    var isOnVirtualThread: Bool { thread.isOnVirtualThread }
    var timerClock: Int64 { thread.now + Self.origin }

    func plan(in wait: Int64, _ body: @escaping () -> Void) { scheduleTimer(at: timerClock + wait, body) }

    func scheduleTimer(at deadline: Int64, _ body: @escaping () -> Void) {
        thread.run { self.thread.schedule(at: max(deadline - Self.origin, self.thread.now)) { self.runOrDefer(body) } }
    }

    private func runOrDefer(_ body: @escaping () -> Void) {
        if isPaused {
            deferred.append(body)
        } else {
            body()
        }
    }

    func pause() { isPaused = true }

    func resume() {
        isPaused = false
        for body in deferred { plan(in: 0, body) }
        deferred = []
    }
}
