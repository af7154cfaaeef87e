import RedlockCore

extension Redlock {
    /// Shuts down the client: rejects new calls, stops the holders of its locks, and closes the connections.
    ///
    /// Calls that are waiting for a lock throw `shutDown`. The client stops renewing leases, and signals holders to
    /// stop as if their leases had been lost, which cancels `withLock` closures. Holders must finish within `grace`, or
    /// before their lease expires if that is sooner. Each lock that they release is immediately available to other
    /// clients.
    ///
    /// The call returns as soon as all holders have finished, or after `grace` plus one attempt timeout at the latest.
    /// Any lock that is still held at that point stays on the nodes, so its holder remains protected until the lease
    /// expires. Release any leases from `acquire` before you call this method, or the shutdown waits for them.
    ///
    /// Finally, the client gives the log handler up to 250 ms to write its last messages, so that your program can exit
    /// right afterward.
    ///
    /// You can call this method more than once. The grace period that ends first applies.
    ///
    /// - Parameter grace: How long holders have to finish. Defaults to 5 s.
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
