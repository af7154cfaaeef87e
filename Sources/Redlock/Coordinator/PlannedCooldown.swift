import RedlockCore
import RedlockNode
import Synchronization

/// The `Cooldown` that a lease with `atLeast` is to leave behind, and the nodes that have stored it.
///
/// A later lease on the same lock can take the plan over, if the first one's release has reached too few nodes.
final class PlannedCooldown: Sendable {
    private struct State {
        /// How long after the grant the lock stays taken.
        var span: Nanoseconds
        /// Until this is set, the lease leaves no cooldown, however it ends.
        var isArmed: Bool
        /// Whether the cooldown must be over after `span`, so that it gets no allowance for clock drift.
        var hasDeadline = false
        /// When the lock was granted, by the client's clock and in milliseconds since 1970 by the nodes' clocks.
        var grant: (instant: Instant, nodeTimeMs: Int64)?
        var storedOn = NodeSet.empty

        func remaining(at now: Instant) -> Nanoseconds {
            guard isArmed, let grant else { return .zero }
            return grant.instant + span - now
        }
    }

    private let state: Mutex<State>

    private init(span: Nanoseconds, isArmed: Bool) { state = Mutex(State(span: span, isArmed: isArmed)) }

    /// Returns nil if `atLeast` asks for no cooldown. A failable initializer would allocate an object even then.
    static func plan(atLeast: Duration?, isArmed: Bool) -> PlannedCooldown? {
        guard let atLeast, atLeast > .zero else { return nil }
        return PlannedCooldown(span: Nanoseconds(atLeast), isArmed: isArmed)
    }

    /// When the lock was granted, in milliseconds since 1970 by the nodes' clocks; nil before that.
    var grantedAtMs: Int64? { state.withLock { $0.grant?.nodeTimeMs } }

    /// Starts the time. A lease that takes the plan over does not start it again.
    func recordGrant(at now: Instant, nodeTimeMs: Int64) {
        state.withLock { $0.grant = $0.grant ?? (now, nodeTimeMs) }
    }

    /// Replaces `atLeast` by a deadline. Does nothing before the grant.
    func end(by deadline: Instant) {
        state.withLock { state in
            guard let grant = state.grant else { return }
            state.span = deadline - grant.instant
            state.hasDeadline = true
        }
    }

    func arm() { state.withLock { $0.isArmed = true } }

    func lasts(until instant: Instant) -> Bool { state.withLock { $0.remaining(at: instant) > .zero } }

    func recordStored(on node: NodeID) { state.withLock { $0.storedOn.insert(node) } }

    /// Whether the cooldown should still keep the lock taken, but fewer nodes than a quorum have confirmed it.
    func isUnconfirmed(by quorum: Quorum, at now: Instant) -> Bool {
        state.withLock { $0.remaining(at: now) > .zero && $0.storedOn.count < quorum.needed }
    }

    /// What a release that is sent now leaves on the nodes; nil if the lock can be freed at once.
    func hold(at now: Instant, isShared: Bool, _ configuration: ValidatedConfiguration) -> MinimumHold? {
        let state = state.withLock { $0 }
        let remaining = state.remaining(at: now)
        guard remaining > .zero, let grantedAtMs = state.grant?.nodeTimeMs else { return nil }
        // The allowance is capped, or a cooldown of almost a day would reach into the next day's run.
        let allowance = state.hasDeadline ? .zero : configuration.drift.drift(over: min(remaining, configuration.maxTTL))
        let cooldown = Cooldown(
            grantedAtMs: grantedAtMs, endsAtMs: grantedAtMs + state.span.wholeMilliseconds,
            holder: configuration.settings.holderName?.text)
        // A lease that was downgraded may have asked for longer than a reader's share may last.
        let limit = isShared ? configuration.maxTTL : Cooldown.longest
        return MinimumHold(remaining: min(remaining, limit) + allowance, cooldown: cooldown)
    }
}
