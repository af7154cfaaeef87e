// The module and the class are both called Redlock, so Swift looks up `Redlock.Lease` in the class. A service with a `Lease` of its own
// needs that name. All others use the short one.

/// The short name of ``Redlock/Lease``.
public typealias Lease = Redlock.Lease
/// The short name of ``Redlock/LeaseOptions``.
public typealias LeaseOptions = Redlock.LeaseOptions
/// The short name of ``Redlock/LeaseLoss``.
public typealias LeaseLoss = Redlock.LeaseLoss
/// The short name of ``Redlock/LockMode``.
public typealias LockMode = Redlock.LockMode
/// The short name of ``Redlock/Leader``.
public typealias Leader = Redlock.Leader
/// The short name of ``Redlock/LeaderTerm``.
public typealias LeaderTerm = Redlock.LeaderTerm
/// The short name of ``Redlock/HolderName``.
public typealias HolderName = Redlock.HolderName
/// The short name of ``Redlock/NodeReport``.
public typealias NodeReport = Redlock.NodeReport

extension Redlock {
    /// The same as ``RedlockConfiguration``.
    public typealias Configuration = RedlockConfiguration
    /// The same as ``RedlockSemaphore``.
    public typealias Semaphore = RedlockSemaphore
}
