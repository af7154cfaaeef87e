import VirtualTime

/// The timers of one virtual event loop, which runs a node or a client's quorum coordinator. A test can freeze or
/// kill a client's.
final class VirtualProcess: VirtualTimers {
    /// The reading of every monotonic clock when the test begins, in nanoseconds.
    static let origin: Int64 = 1_000_000_000_000

    private let thread: VirtualThread
    private(set) var isFrozen = false
    private(set) var isKilled = false
    /// Whether a task has called this event loop since it was frozen, and so may be waiting for it.
    private(set) var isAwaited = false
    /// The timers and message deliveries that became due while the test had frozen this event loop, in order.
    private var deferred: [() -> Void] = []
    /// The open connections of a client, oldest first.
    private var wires: [VirtualWire] = []

    init(on thread: VirtualThread) { self.thread = thread }

    var isOnVirtualThread: Bool { thread.isOnVirtualThread }
    var timerClock: Int64 { thread.now + Self.origin }

    func plan(in wait: Int64, _ body: @escaping () -> Void) { scheduleTimer(at: timerClock + wait, body) }

    func scheduleTimer(at deadline: Int64, _ body: @escaping () -> Void) {
        let isCalledByTask = withUnsafeCurrentTask { $0 != nil }
        thread.run {
            if isCalledByTask, self.isFrozen { self.isAwaited = true }
            self.thread.schedule(at: max(deadline - Self.origin, self.thread.now)) { self.runOrDefer(body) }
        }
    }

    private func runOrDefer(_ body: @escaping () -> Void) {
        if isFrozen {
            deferred.append(body)
        } else {
            body()
        }
    }

    func opened(_ wire: VirtualWire) { wires.append(wire) }

    func closed(_ wire: VirtualWire) { wires.removeAll { $0 === wire } }

    /// Cuts a client off from all nodes for good. Its event loop runs on, so that its calls can end.
    func kill() {
        isKilled = true
        for wire in wires { wire.close() }
        resume()
    }

    func freeze() {
        guard !isKilled, !isFrozen else { return }
        isFrozen = true
        thread.frozenClients.add(self, on: thread)
    }

    func resume() {
        isFrozen = false
        isAwaited = false
        thread.frozenClients.remove(self)
        for body in deferred { plan(in: 0, body) }
        deferred = []
    }
}
