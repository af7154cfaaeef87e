#if Services || ServiceLifecycle
public import ServiceLifecycle

/// Lets a client run as one of the services in your application's `ServiceGroup`.
///
/// ```swift
/// let group = ServiceGroup(services: [redlock, server], gracefulShutdownSignals: [.sigterm], logger: logger)
/// try await group.run()
/// ```
///
/// A group shuts its services down in reverse order. So list the client before the services that use locks: they end
/// first, and release their locks.
///
/// When the shutdown begins, bodies of `withLock` may finish, and calls in these services still get free locks. A call
/// for a lock that has a holder throws `cancelled` or `contended` at once, unless
/// ``RedlockConfiguration/waitsThroughShutdown`` is on, or the call is made in the run of a job. The body of `lead` is
/// cancelled, so that another process can lead.
///
/// This conformance needs the package trait `ServiceLifecycle`, which is on by default. Without the trait, the
/// dependency is not built either.
extension Redlock: Service {
    /// Runs the client as a service. Waits until the `ServiceGroup` shuts down or the task is cancelled, and then calls
    /// ``shutdown(grace:)``.
    ///
    /// If one service in a group fails, the group immediately cancels all the others. After a cancellation, the client
    /// therefore stays connected until every running closure has released its lock or its lease has expired.
    ///
    /// Calling this method is optional, and you can use the client before it is called.
    public func run() async {
        // Cancellation ends the wait, too.
        try? await gracefulShutdown()
        await shutdown(awaitingBodies: Task.isCancelled)
    }
}
#endif
