// Compiler hints for names that people try first. These declarations are not stubs or unfinished features.
//
// Each one is marked `unavailable`, so code that uses it does not compile, and the compiler's message names the API to
// use instead. The `fatalError()` bodies only satisfy the type checker, and can never run. CompilerMessageTests checks
// the messages.

extension Redlock {
    /// An unavailable method that makes the compiler tell callers of `lock` to use `acquire`.
    @available(*, unavailable, renamed: "acquire(_:)")
    public func lock(_ resource: String) async throws(RedlockError) -> Lease { fatalError() }

    /// An unavailable initializer that makes the compiler tell callers to pass the ttl to `withLock` or `acquire`,
    /// and not to the client.
    @available(*, unavailable, message: "use Redlock(nodes:), and give the ttl to withLock or acquire")
    public convenience init(nodes: [String], ttl: Duration) throws(RedlockError) { fatalError() }
}

extension RedlockError {
    /// An unavailable error code that makes the compiler tell callers that a wait which times out throws
    /// `contended` or `unreachable`, depending on the cause.
    @available(*, unavailable, message: "use .contended if another client has the lock, and .unreachable if too few nodes answer")
    public static var timedOut: Code { fatalError() }
}
