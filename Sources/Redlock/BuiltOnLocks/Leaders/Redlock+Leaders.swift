extension Redlock {
    /// One uninterrupted period in which this process is the leader. `lead` passes it to its body.
    public struct LeaderTerm: Sendable {
        /// The lease on the leadership lock. The term lasts as long as this lease is valid.
        public let lease: Lease
    }

    /// The current leader of an election, as a quorum of the nodes reports it.
    public struct Leader: Sendable, Hashable {
        /// The ``RedlockConfiguration/holderName`` of the leader's client; nil if that client has none.
        public let name: String?
        /// The fencing token of the leader's term. While the nodes disagree, it may be slightly too large or too small.
        public let fencingToken: UInt64
    }

    /// Takes part in a leader election, and runs `body` each time this process is elected.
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
    /// The call returns when its task is cancelled, or when a `ServiceGroup` around it begins to shut down. Both also
    /// cancel the body. An error that the body throws during such a shutdown is logged and not thrown, because many
    /// libraries report cancellation with errors of their own. A process that loses the lead, or cannot reach the
    /// nodes, waits for the next election, however long an outage lasts. The start and the end of each term are logged at
    /// the level `info`.
    ///
    /// **Guaranteed:** as with `withLock`, the body is cancelled before another process can lead. After a crash there
    /// is a new leader within the `ttl` plus 1.5 s, and after an orderly end within two round trips.
    ///
    /// **Not guaranteed:** a single leader after a forced release, which the old leader notices only at its next
    /// extension, or if the body ignores cancellation or its process is frozen. Send ``LeaderTerm/fencingToken`` with
    /// every write.
    ///
    /// - Parameters:
    ///   - resource: The name of the election, which is the name of the lock that the leader holds.
    ///   - ttl: How long the nodes keep the lock of a leader that has died: 10 ms to `maxTTL`. By default 30 s, or
    ///     `maxTTL` if that is less.
    ///   - options: How the lease is kept. By default, it extends itself. It always has a fencing token.
    ///   - body: The work of the leader. The term ends when it returns, so it must not leave that work to a `Task`.
    ///     Waiting processes are then elected before this one is elected again.
    ///     Each term of a call begins at least a second after its previous term began.
    /// - Throws: The error of `body`, which is also logged and ends this process's candidacy, unless the body failed
    ///   because the lead was lost; and ``RedlockError`` with `shutDown`, `nested` or `invalidConfiguration`.
    public func lead(
        _ resource: String, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (LeaderTerm) async throws -> Void
    ) async throws {
        try await Candidate(acquirer: acquirer).lead(resource, ttl: ttl, options: options, body)
    }

    /// Observes an election: yields the current leader, and then each change of leader.
    ///
    /// ```swift
    /// for await leader in redlock.leader(of: "scheduler") { print(leader?.name ?? "nobody leads") }
    /// ```
    ///
    /// Use it for people and dashboards only: by the time you read an element, another process may lead. While too few
    /// nodes can vote, there are no new elements.
    ///
    /// - Parameters:
    ///   - resource: The name of the election, as given to `lead`.
    ///   - interval: How often to poll the nodes. A term that is shorter than this may be missed.
    /// - Returns: A sequence whose elements are the leader, or nil while nobody leads. It ends when its task is
    ///   cancelled, or when its service or the client shuts down. In the run of a job, it outlasts the service's
    ///   graceful shutdown until that run has ended. If `resource` is not a valid name, a warning is
    ///   logged and the sequence is empty.
    public func leader(
        of resource: String, every interval: Duration = .seconds(1)
    ) -> some AsyncSequence<Leader?, Never> & Sendable {
        LeaderWatch(runtime: runtime).leaders(of: resource, every: interval)
    }
}
