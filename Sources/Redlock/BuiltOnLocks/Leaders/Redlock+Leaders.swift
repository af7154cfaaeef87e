extension Redlock {
    /// One uninterrupted period in which this process is the leader. `lead` passes this value to your closure.
    public struct LeaderTerm: Sendable {
        /// The lease on the leadership lock. The term lasts as long as this lease is valid.
        public let lease: Lease
    }

    /// The current leader of an election, as reported by a quorum of nodes.
    public struct Leader: Sendable, Hashable {
        /// The ``RedlockConfiguration/holderName`` of the leader's client, or nil if that client has none.
        public let name: String?
        /// The fencing token of the leader's term. While the nodes disagree, the value may be slightly too high or too
        /// low.
        public let fencingToken: UInt64
    }

    /// Joins a leader election, and runs a closure each time this process is elected.
    ///
    /// ```swift
    /// try await redlock.lead("scheduler", ttl: .seconds(10)) { term in
    ///     do {
    ///         while true {
    ///             try await scheduler.tick(fencingToken: term.fencingToken)
    ///             try await clock.sleep(for: .seconds(1))
    ///         }
    ///     } catch {
    ///         try Task.checkCancellation()
    ///         logger.warning("stepping down, so that another process can try: \(error)")
    ///     }
    /// }
    /// ```
    ///
    /// If this process loses the leadership or can't reach the nodes, it waits for the next election, no matter how
    /// long the outage lasts. The start and end of each term are logged at the `info` level.
    ///
    /// The call returns when its task is cancelled, or when an enclosing `ServiceGroup` starts to shut down. In both
    /// cases, the closure is cancelled. If the closure throws during that shutdown, the error is logged instead of
    /// rethrown, because many libraries report cancellation with their own error types.
    ///
    /// **Guaranteed:** as with `withLock`, the closure is cancelled before another process can become the leader. A new
    /// leader is elected within the `ttl` plus 1.5 s after a crash, and within two round trips after a leader steps
    /// down.
    ///
    /// **Not guaranteed:** a single leader after a forced release, because the old leader doesn't notice until its next
    /// renewal. Two leaders can also overlap if the closure ignores cancellation, or if its process stalls. Send
    /// ``LeaderTerm/fencingToken`` with every write.
    ///
    /// - Parameters:
    ///   - resource: The name of the election, which is also the name of the lock that the leader holds.
    ///   - ttl: How long the nodes keep the lock if the leader crashes, from 10 ms to `maxTTL`. Defaults to 30 s, or to
    ///     `maxTTL` if that is less.
    ///   - options: The lease options. By default, the lease renews automatically. It always has a fencing token.
    ///   - body: The leader's work. The term ends when the closure returns, so don't hand the work off to a `Task`. Any
    ///     waiting processes are then elected before this process is elected again. Consecutive terms of one call start
    ///     at least one second apart.
    /// - Throws: Any error from the closure, unless the closure failed because it lost the leadership. The error is
    ///   also logged, and this process leaves the election. Also ``RedlockError`` with `shutDown`, `nested` or
    ///   `invalidConfiguration`.
    public func lead(
        _ resource: String, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (LeaderTerm) async throws -> Void
    ) async throws {
        try await Candidate(acquirer: acquirer).lead(resource, ttl: ttl, options: options, body)
    }

    /// Observes an election. The sequence yields the current leader, and then each change of leader.
    ///
    /// ```swift
    /// for await leader in redlock.leader(of: "scheduler") { print(leader?.name ?? "nobody leads") }
    /// ```
    ///
    /// Use the result only for display, such as in dashboards, because the leader may have changed by the time you read
    /// an element. Paused nodes are ignored, and the sequence yields nothing while too few nodes can vote.
    ///
    /// - Parameters:
    ///   - resource: The name of the election, as passed to `lead`.
    ///   - interval: How often to poll the nodes. A term that is shorter than this interval may be missed.
    /// - Returns: A sequence whose elements are the leader, or nil while there is no leader. The sequence ends when its
    ///   task is cancelled, or when its service or the client shuts down. Inside a scheduled job, it continues during a
    ///   graceful shutdown until the job's run ends. If `resource` isn't a valid name, the client logs a warning and
    ///   the sequence is empty.
    public func leader(
        of resource: String, every interval: Duration = .seconds(1)
    ) -> some AsyncSequence<Leader?, Never> & Sendable {
        LeaderWatch(runtime: runtime).leaders(of: resource, every: interval)
    }
}
