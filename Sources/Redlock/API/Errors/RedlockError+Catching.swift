// Patterns for `catch` clauses: `catch RedlockError.contended` matches the errors with that code, as
// `catch URLError.timedOut` does in Foundation.

extension RedlockError {
    /// The `catch` pattern for ``Code/contended``: another client holds the lock.
    public static var contended: Code { .contended }
    /// The `catch` pattern for ``Code/unreachable``: too few nodes can vote.
    public static var unreachable: Code { .unreachable }
    /// The `catch` pattern for ``Code/expired``: the lock was granted too late to be usable.
    public static var expired: Code { .expired }
    /// The `catch` pattern for ``Code/lost``: the lease has ended, possibly after the work was done.
    public static var lost: Code { .lost }
    /// The `catch` pattern for ``Code/nested``: the call would deadlock on a lock that its caller holds.
    public static var nested: Code { .nested }
    /// The `catch` pattern for ``Code/cancelled``: the wait for the lock was cancelled.
    public static var cancelled: Code { .cancelled }
    /// The `catch` pattern for ``Code/shutDown``: the client was shut down.
    public static var shutDown: Code { .shutDown }
    /// The `catch` pattern for ``Code/invalidConfiguration``: a setting or argument is invalid.
    public static var invalidConfiguration: Code { .invalidConfiguration }
}

extension RedlockError.Code {
    /// Matches a ``RedlockError`` with this code, so that you can use a code as the pattern of a `catch` clause.
    public static func ~= (code: Self, error: any Error) -> Bool { (error as? RedlockError)?.code == code }
}
