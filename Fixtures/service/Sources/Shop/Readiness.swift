import Hummingbird
import Redlock
import ServiceLifecycle
import Synchronization

/// Tells the load balancer whether to send requests to this process.
final class Readiness: Service {
    private let redlock: Redlock
    private let isLeaving = Atomic(false)

    init(_ redlock: Redlock) { self.redlock = redlock }

    var status: HTTPResponse.Status {
        if isLeaving.load(ordering: .relaxed) { return .serviceUnavailable }
        // Stay ready during a pause. No other process can acquire locks either, and this one can tell callers when to retry.
        if let outage = redlock.outage, outage.retryAfter == nil { return .serviceUnavailable }
        return .ok
    }

    func run() async throws {
        try await gracefulShutdown()
        isLeaving.store(true, ordering: .relaxed)
        try await Task.sleep(for: .seconds(3))  // keep serving until the load balancer stops sending requests
    }
}
