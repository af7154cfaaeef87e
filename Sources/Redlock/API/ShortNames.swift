// The module and the class are both named Redlock, so Swift looks up `Redlock.Lease` in the class and never in the
// module. The types are therefore nested in the class, where a service with a `Lease` of its own can still name them.
// These aliases give everyone else the short names.

/// Your claim on a lock, which is valid for a limited time. An alias for ``Redlock/Lease``.
public typealias Lease = Redlock.Lease
/// Options that control how a lease is renewed, fenced and released. An alias for ``Redlock/LeaseOptions``.
public typealias LeaseOptions = Redlock.LeaseOptions
/// The reason why a holder must stop its work. An alias for ``Redlock/LeaseLoss``.
public typealias LeaseLoss = Redlock.LeaseLoss
/// Whether a lock is exclusive or shared. An alias for ``Redlock/LockMode``.
public typealias LockMode = Redlock.LockMode
/// The current leader of an election. An alias for ``Redlock/Leader``.
public typealias Leader = Redlock.Leader
/// One uninterrupted period in which this process is the leader. An alias for ``Redlock/LeaderTerm``.
public typealias LeaderTerm = Redlock.LeaderTerm
/// The name that identifies a client as a lock's holder. An alias for ``Redlock/HolderName``.
public typealias HolderName = Redlock.HolderName
/// One node's response to a failed lock request. An alias for ``Redlock/NodeReport``.
public typealias NodeReport = Redlock.NodeReport

extension Redlock {
    /// The settings of a client. An alias for ``RedlockConfiguration``.
    public typealias Configuration = RedlockConfiguration
    /// A distributed semaphore. An alias for ``RedlockSemaphore``.
    public typealias Semaphore = RedlockSemaphore
}
