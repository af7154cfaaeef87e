// The module and the class are both named Redlock, so Swift looks up `Redlock.Lease` in the class and never in the
// module. The types are therefore nested in the class, where a service with a `Lease` of its own can still name them.
// These aliases give everyone else the short names.

/// A lock that you hold for a limited time; short for ``Redlock/Lease``.
public typealias Lease = Redlock.Lease
/// Options for how a lease is extended, fenced and released; short for ``Redlock/LeaseOptions``.
public typealias LeaseOptions = Redlock.LeaseOptions
/// The reason why the holder of a lease must stop; short for ``Redlock/LeaseLoss``.
public typealias LeaseLoss = Redlock.LeaseLoss
/// Whether a lock is exclusive or shared; short for ``Redlock/LockMode``.
public typealias LockMode = Redlock.LockMode
/// The current leader of an election; short for ``Redlock/Leader``.
public typealias Leader = Redlock.Leader
/// One period in which this process is the leader; short for ``Redlock/LeaderTerm``.
public typealias LeaderTerm = Redlock.LeaderTerm
/// The name that operators see as the holder of a client's locks; short for ``Redlock/HolderName``.
public typealias HolderName = Redlock.HolderName
/// How one node answered a failed lock request; short for ``Redlock/NodeReport``.
public typealias NodeReport = Redlock.NodeReport

extension Redlock {
    /// The settings of a client; another name for ``RedlockConfiguration``.
    public typealias Configuration = RedlockConfiguration
    /// A distributed semaphore; another name for ``RedlockSemaphore``.
    public typealias Semaphore = RedlockSemaphore
}
