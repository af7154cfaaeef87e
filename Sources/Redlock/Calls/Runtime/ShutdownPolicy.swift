/// What a wait does when the `ServiceGroup` around its task begins a graceful shutdown.
enum ShutdownPolicy {
    /// The wait goes on.
    case keepsWaiting
    /// The wait ends, but not before the `RunningJob` around it. A lock that is free is still granted.
    case givesUp
    /// The wait ends at once, and a free lock is not taken either, because a new leader would have to step down at once.
    case stops

    /// Whether the shutdown ends the calling task's wait now.
    var endsWait: Bool {
        switch self {
        case .keepsWaiting: false
        case .givesUp: GracefulShutdown.hasBegun && RunningJob.current == nil
        case .stops: GracefulShutdown.hasBegun
        }
    }

    /// Runs `wait`, and calls `handler` if `endsWait` becomes true meanwhile, or is true already.
    func watch<Value>(_ wait: () async -> Value, onEnd handler: @escaping @Sendable () -> Void) async -> Value {
        if self == .keepsWaiting { return await wait() }
        guard self == .givesUp, let job = RunningJob.current else { return await GracefulShutdown.watch(wait, onBegin: handler) }
        let id = job.addWait()
        defer { job.removeWait(id) }
        return await GracefulShutdown.watch(wait) { job.endWait(id, afterRunWith: handler) }
    }
}
