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
        // A pause hits all processes alike, so this one may as well tell callers when to come back.
        if let outage = redlock.outage, outage.retryAfter == nil { return .serviceUnavailable }
        return .ok
    }

    func run() async throws {
        try await gracefulShutdown()
        isLeaving.store(true, ordering: .relaxed)
        try await Task.sleep(for: .seconds(3))  // until the load balancer has noticed
    }
}
