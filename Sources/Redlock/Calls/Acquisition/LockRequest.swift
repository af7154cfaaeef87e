import RedlockCore

/// A caller's request for one lock, before it is validated and becomes a `LeaseRecord`.
struct LockRequest: Sendable {
    /// What a lock is for, which decides how it is reported.
    enum Role {
        case lock
        /// The call counts itself as waiting, because it has any number of requests, and often none.
        case permit
        /// A semaphore's `Turnstile`. No work runs under it, so the metrics leave it out.
        case turnstile
    }

    /// What the coordinator does together with a request's first command. Indirect, because few leases have one.
    indirect enum FollowUp: Sendable {
        /// Releases the client's earlier lease on the same lock, after the request has joined the nodes' wait queues. No
        /// younger call can then get the lock in between.
        case release(LeaseRecord)
        /// Runs on the event loop, so it must not block.
        case notify(@Sendable () -> Void)
    }

    /// The name that the caller gave, without the key prefix.
    let resource: String
    let key: LockKey
    var mode = LockMode.exclusive
    var role = Role.lock
    var followUp: FollowUp?
    let ttl: Duration
    /// How long to wait for a holder; nil for the client's setting.
    var waiting: Duration?
    var options: LeaseOptions
    var shutdownPolicy = ShutdownPolicy.givesUp
    /// The call of which this request is a part; nil if the request is the whole call.
    var call: CompositeCall?
    /// Whether the lock is only a step of a larger call, so that the caller does not get it at its grant.
    ///
    /// Suppose that a call for `a` and `b` has `a`, and waits for `b`. No work runs under `a` yet. So a loss of `a` is not
    /// reported, the times of `maximumHold` and `atLeast` have not begun, and `a` is not extended while the call is stalled.
    /// `Lease.beginHold` ends these exceptions when the call has all that it needs.
    var isProvisional = false
    /// Whether the lock is one of so many that their holder's requests must wait until the nodes have capacity.
    var isPaced = false
    /// The cooldown of an earlier lease, which this one is to store instead of one of its own.
    var cooldown: PlannedCooldown?
}
