import Redlock
import RedlockHistory
import Synchronization

/// The holdings of one call's body, for recording how the call has ended.
final class CallOutcome: Sendable {
    private let user: any LockUser
    private let holdings = Mutex<[Holding]>([])

    private init(of user: any LockUser) { self.user = user }

    /// Makes a call, whose body begins its holdings through the argument.
    static func record(for user: any LockUser, _ call: (CallOutcome) async throws -> Void) async rethrows {
        let outcome = CallOutcome(of: user)
        defer { for holding in outcome.holdings.withLock({ $0 }) { holding.noteLossAtRelease() } }
        try await call(outcome)
        for holding in outcome.holdings.withLock({ $0 }) { user.note(.succeeded, holding.id) }
    }

    func begin(_ lease: Lease, _ id: Int, on resource: String? = nil) -> Holding {
        let holding = user.begin(lease, id, on: resource)
        holdings.withLock { $0.append(holding) }
        return holding
    }
}
