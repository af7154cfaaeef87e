import RedlockCore

/// A caller's request for one lock, before it is validated and becomes a `LeaseRecord`.
struct LockRequest: Sendable {
    /// What a request does when the `ServiceGroup` around its call begins to shut down.
    enum OnGracefulShutdown {
        /// The request keeps waiting.
        case keepsWaiting
        /// The request stops waiting, but is still granted if the lock is free.
        case takesOnlyFreeLock
        /// The request is cancelled even if the lock is free, because a new leader would have to step down at once.
        case stops
    }

    /// The name that the caller gave, without the key prefix.
    let resource: String
    let key: LockKey
    var mode = LockMode.exclusive
    let ttl: Duration
    /// How long to wait for a holder; nil for the client's setting.
    var waiting: Duration?
    var options: LeaseOptions
    var onGracefulShutdown = OnGracefulShutdown.takesOnlyFreeLock
    /// The call of which this request is a part; nil if the request is the whole call.
    var call: CompositeCall?
    /// Whether the caller does not get the lock at its grant, because it is only a step of the call. Until `Lease.beginHold`,
    /// its loss is not reported, and `maximumHold` and `atLeast` do not count.
    var isProvisional = false
    /// Whether the lock is one of so many that their holder's requests must wait until the nodes have capacity.
    var isPaced = false
    /// The cooldown of an earlier lease, which this one is to store instead of one of its own.
    var cooldown: PlannedCooldown?
}
