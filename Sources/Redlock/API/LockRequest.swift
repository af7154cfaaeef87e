import RedlockCore

/// What a call asks for.
struct LockRequest: Sendable {
    /// What a request does when the `ServiceGroup` around its call begins to shut down.
    enum OnGracefulShutdown {
        case keepsWaiting
        case takesOnlyFreeLock
        /// Even a free lock is of no use, because a leader would have to stop at once.
        case stops
    }

    let resource: String
    let key: LockKey
    var mode = LockMode.exclusive
    let ttl: Duration
    var waiting: Duration?
    var options: LeaseOptions
    var onGracefulShutdown = OnGracefulShutdown.takesOnlyFreeLock
    /// Set if the request is one of several of the same call: when that began. The call then tells the metrics how it ended.
    var callStartedAt: Instant?
}
