import RedlockCore

extension Redlock {
    /// Shuts the client down: refuses new calls, stops the holders of its locks, and closes the connections.
    ///
    /// Calls that wait for a lock throw `shutDown`. Holders are told to stop as if their leases were lost, so the
    /// bodies of `withLock` are cancelled, and no lease is extended any more. Holders have `grace` to finish, or until
    /// their validity ends if that comes first. Every lock that they release is free for other clients at once.
    ///
    /// The call returns as soon as all holders have finished, and at the latest after `grace` plus one attempt timeout.
    /// A lock that is still held then stays on the nodes, so that its holder is protected until the validity ends.
    /// Release the leases that you got from `acquire` first, or the shutdown waits for them.
    ///
    /// The log handler then gets up to a quarter of a second for the client's last lines, so that the program can exit.
    ///
    /// You may call this more than once. The grace period that ends first applies.
    ///
    /// - Parameter grace: How long holders have to finish. 5 s by default.
    public func shutdown(grace: Duration = .seconds(5)) async { await shutdown(grace: grace, awaitingBodies: false) }

    /// Shuts the client down. With `awaitingBodies`, running bodies have until their validity ends, whatever `grace` is.
    func shutdown(grace: Duration = .seconds(5), awaitingBodies: Bool) async {
        let grace = max(Nanoseconds(grace), .zero)
        // All coordinators begin before any is awaited, so that they shut down concurrently.
        for coordinator in runtime.coordinators { coordinator.submit(.shutDown(grace, awaitsBodies: awaitingBodies, nil)) }
        semaphores.closeQueues()
        for coordinator in runtime.coordinators {
            await coordinator.submitAndAwaitAnswer { (call: SuspendedCall<Void>) in .shutDown(grace, awaitsBodies: awaitingBodies, call) }
        }
        // All coordinators share one log and one environment.
        let first = runtime.coordinators[0]
        await first.logger.flush(in: first.environment)
    }
}
