/// A value that carries a fencing token: a ``Redlock/Lease``, a semaphore's permit, the term of a leader, or a job's run.
public protocol Fenced {
    /// A number that is larger for every new holder, with which storage can reject writes of earlier holders.
    ///
    /// The token is a `UInt64`, and is also available as an `Int64` wherever Swift expects one, as SQL drivers do.
    var fencingToken: UInt64 { get }
}

extension Fenced {
    /// The fencing token as an `Int64`, for SQL drivers. The compiler chooses this overload only where `UInt64` does
    /// not fit.
    @_documentation(visibility: internal)
    @_disfavoredOverload
    public var fencingToken: Int64 { Int64(clamping: fencingToken as UInt64) }
}

extension Lease: Fenced {}

extension RedlockSemaphore.Permit: Fenced {
    /// A number that is larger for every new holder of this permit: see ``Redlock/Lease/fencingToken``.
    ///
    /// Each slot of a semaphore has its own sequence of tokens, so do not compare the tokens of different slots.
    public var fencingToken: UInt64 { lease.fencingToken }
}

extension LeaderTerm: Fenced {
    /// The fencing token of this leader's term of office, which is larger than that of every earlier term.
    ///
    /// Send it with every write of the leader, as ``Lease/fencingToken`` describes.
    public var fencingToken: UInt64 { lease.fencingToken }
}
