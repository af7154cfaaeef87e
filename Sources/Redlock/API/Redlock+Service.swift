#if Services || ServiceLifecycle
public import ServiceLifecycle

/// The client as one of the services of your application's `ServiceGroup`.
///
/// ```swift
/// let group = ServiceGroup(services: [redlock, server], gracefulShutdownSignals: [.sigterm], logger: logger)
/// try await group.run()
/// ```
///
/// A group ends its services in the reverse order. So list the client before the services that use locks: they end first, and release
/// their locks. When the shutdown begins, bodies of `withLock` may finish, and calls in these services still get free locks. If a lock is
/// taken, they throw `cancelled` or `contended` at once, unless ``RedlockConfiguration/waitsThroughShutdown`` is on. The body of `lead` is
/// cancelled, so another process can lead.
///
/// The package trait `ServiceLifecycle` is on by default. Without it, neither this nor its dependency is built.
extension Redlock: Service {
    /// Waits until the group shuts down or the task is cancelled, and then ends the client as ``shutdown(grace:)`` does.
    ///
    /// The client also works before and without this.
    public func run() async {
        // Cancellation ends the wait, too.
        try? await gracefulShutdown()
        await shutdown()
    }
}
#endif
