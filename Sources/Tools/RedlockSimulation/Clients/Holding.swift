package import Redlock
import RedlockCore
import RedlockHistory
import Synchronization

/// A lease in use, with its events in the history.
package final class Holding: Sendable {
    private struct State {
        var validUntil: Int64
        /// When the lease was last seen to be valid.
        var seenAt: Int64
        var hasEnded = false
        var isRunning = true
        var changes: UInt64 = 0
    }

    package let lease: Lease
    package let resource: String
    package let id: Int
    private let user: any LockUser
    private let state: Mutex<State>

    init(_ lease: Lease, on resource: String, id: Int, of user: any LockUser) {
        let now = user.now
        let validUntil = user.validUntil(lease, unless: nil)
        self.lease = lease
        self.resource = resource
        self.id = id
        self.user = user
        state = Mutex(State(validUntil: validUntil, seenAt: now))
        user.note(.granted(validUntil: Instant(nanoseconds: validUntil), fence: lease.fencingToken), id, at: now)
        if lease.mode == .shared { user.note(.shares, id, at: now) }
        user.watch(self)
        Task {
            guard let loss = await lease.waitForLoss() else { return }
            if loss == .refused, !user.options.mayLoseKeys { user.note(.extensionFailed("refused"), id) }
            state.withLock { $0.isRunning = false }
            user.note(.mustStop, id)
        }
    }

    /// The end of validity.
    package var validUntil: Int64 { state.withLock(\.validUntil) }
    package var hasEnded: Bool { state.withLock(\.hasEnded) }
    /// Whether nobody has told the holder to stop.
    var isRunning: Bool { state.withLock(\.isRunning) }

    /// The next value that this holder writes. No other holder writes the same value.
    func nextValue() -> UInt64 {
        state.withLock { state in
            state.changes += 1
            return UInt64(id) * 1_000 + state.changes
        }
    }

    /// Records a new end of validity, at an instant before the change.
    package func look() {
        state.withLock { state in
            guard !state.hasEnded else { return }
            let now = user.now
            let end = user.validUntil(lease, unless: state.validUntil)
            if end != state.validUntil {
                state.validUntil = end
                user.note(.extended(validUntil: Instant(nanoseconds: end)), id, at: state.seenAt)
            }
            if now < end { state.seenAt = now }
        }
    }

    /// Records it if the release has shown that the lock was gone.
    func noteLossAtRelease() {
        if lease.wasMissingAtRelease { user.note(.foundGone, id) }
    }

    /// Records that the holder has stopped relying on the lease.
    package func end() {
        guard !hasEnded else { return }
        let word = user.unwatch(self)
        state.withLock { $0.hasEnded = true }
        user.note(word, id)
    }
}
