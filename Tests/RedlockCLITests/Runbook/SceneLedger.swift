import Redlock
import Synchronization

/// Sees every lease and every run of a job in a ``Scene``, and keeps what no procedure may cause.
final class SceneLedger: Sendable {
    enum Violation: Hashable {
        case secondHolder(String)
        case fallingFence(String)
        case repeatedJob(String)
        case lostWrite
    }

    private struct State {
        var leases: [String: [Redlock.Lease]] = [:]
        /// Until when the work of a holder that has died may go on.
        var orphanedUntil: [String: ContinuousClock.Instant] = [:]
        var areJobsDone = false
        var violations: Set<Violation> = []
    }

    private let state = Mutex(State())

    var violations: Set<Violation> { state.withLock { $0.violations } }

    func leases(of resource: String) -> [Redlock.Lease] { state.withLock { $0.leases[resource] ?? [] } }

    func record(_ lease: Redlock.Lease) {
        let resource = lease.resource
        state.withLock { state in
            let earlier = state.leases[resource] ?? []
            let isHeld = earlier.contains { $0.isValid }
            let isOrphaned = state.orphanedUntil[resource].map { ContinuousClock.now < $0 } ?? false
            // After a stall, a lease may arrive here later than its successor.
            guard lease.isValid else { return }
            if isHeld || isOrphaned { state.violations.insert(.secondHolder(resource)) }
            if let last = earlier.last, last.fencingToken >= lease.fencingToken { state.violations.insert(.fallingFence(resource)) }
            state.leases[resource] = earlier + [lease]
        }
    }

    /// Counts the current lease as held to the end of its validity, even if it is released.
    func orphan(_ resource: String) {
        let end = leases(of: resource).last { $0.isValid }?.validUntil
        state.withLock { $0.orphanedUntil[resource] = end }
    }

    func recordLostWrite() { state.withLock { _ = $0.violations.insert(.lostWrite) } }

    /// Makes every further run of a job a violation.
    func closeJobs() { state.withLock { $0.areJobsDone = true } }

    func recordRun(of job: String) {
        state.withLock { state in
            guard state.areJobsDone else { return }
            state.violations.insert(.repeatedJob(job))
        }
    }
}
