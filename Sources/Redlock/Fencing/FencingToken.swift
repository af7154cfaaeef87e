/// A value that has a fencing token: a ``Redlock/Lease``, a semaphore permit, a leader's term or a job run.
public protocol Fenced {
    /// A number that increases with each new holder. Your data store can use it to reject stale writes from earlier
    /// holders.
    ///
    /// The token is a `UInt64`. It is also available as an `Int64` wherever Swift expects that type, for example in SQL
    /// drivers.
    var fencingToken: UInt64 { get }
}

extension Fenced {
    /// The fencing token as an `Int64`, for SQL drivers. The compiler chooses this overload only if the context doesn't
    /// accept a `UInt64`.
    @_documentation(visibility: internal)
    @_disfavoredOverload
    public var fencingToken: Int64 { Int64(clamping: fencingToken as UInt64) }
}

extension Lease: Fenced {}

extension RedlockSemaphore.Permit: Fenced {
    /// A number that increases with each new holder of this permit. See ``Redlock/Lease/fencingToken``.
    ///
    /// Don't compare tokens from different slots, because each slot of a semaphore has its own sequence of tokens.
    public var fencingToken: UInt64 { lease.fencingToken }
}

extension LeaderTerm: Fenced {
    /// The fencing token of this leader's term, which is higher than the token of every earlier term.
    ///
    /// Send it with every write that the leader makes, as described in ``Lease/fencingToken``.
    public var fencingToken: UInt64 { lease.fencingToken }
}
