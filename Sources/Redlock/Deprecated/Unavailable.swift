// Names that people try first. They don't exist, and the compiler's message says what does.

extension Redlock {
    /// Is called `acquire`.
    @available(*, unavailable, renamed: "acquire(_:)")
    public func lock(_ resource: String) async throws(RedlockError) -> Lease { fatalError() }

    /// Each lock has its own ttl.
    @available(*, unavailable, message: "use Redlock(nodes:), and give the ttl to withLock or acquire")
    public convenience init(nodes: [String], ttl: Duration) throws(RedlockError) { fatalError() }
}

extension RedlockError {
    /// Has two codes, for two reasons.
    @available(*, unavailable, message: "use .contended if another client has the lock, and .unreachable if too few nodes answer")
    public static var timedOut: Code { fatalError() }
}
