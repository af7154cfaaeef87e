import Logging
import RedlockCore
import RedlockNode

// Leader election. The leader is the holder of an exclusive lock with a fencing token, and the other candidates wait in
// that lock's wait queue. Observers take no lock: they poll the lock's key on the nodes.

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
}

// MARK: - Leading

extension Redlock {
    /// How long a candidate in a leader election waits for the lock before it repeats its request. It is long
    /// enough that the request fails with `unreachable` only in a real outage of the nodes.
    private static let electionWait = Duration.seconds(10)
    /// The least time between the starts of two leadership terms in one call of `lead`, so that a body that returns
    /// or fails at once does not keep the nodes busy.
    private static let minimumTermInterval = Nanoseconds.seconds(1)

    /// Takes part in a leader election, and runs `body` each time this process is elected.
    ///
    /// ```swift
    /// try await redlock.lead("scheduler", ttl: .seconds(10)) { term in
    ///     while !Task.isCancelled { try await scheduler.tick(fencingToken: term.fencingToken) }
    /// }
    /// ```
    ///
    /// The call returns when its task is cancelled, or when a `ServiceGroup` around it begins to shut down. Both also
    /// cancel the body. An error that the body throws during such a shutdown is logged and not thrown, because many
    /// libraries report cancellation with errors of their own. A process that loses the lead, or cannot reach the
    /// nodes, waits for the next election, however long an outage lasts.
    ///
    /// **Guaranteed:** as with `withLock`, the body is cancelled before another process can lead. After a crash there
    /// is a new leader within the `ttl` plus 1.5 s, and after an orderly end within two round trips.
    ///
    /// **Not guaranteed:** a single leader after a forced release, which the old leader notices only at its next
    /// extension, or if the body ignores cancellation or its process is paused. Send ``LeaderTerm/fencingToken`` with
    /// every write.
    ///
    /// - Parameters:
    ///   - resource: The name of the election, which is the name of the lock that the leader holds.
    ///   - ttl: How long the nodes keep the lock of a leader that has died: 10 ms to `maxTTL`. By default 30 s, or
    ///     `maxTTL` if that is less.
    ///   - options: How the lease is kept. By default, it extends itself. It always has a fencing token.
    ///   - body: The work of the leader. If it returns, waiting processes are elected before this one is elected again.
    ///     Each term of a call begins at least a second after its previous term began.
    /// - Throws: The error of `body`, which ends this process's candidacy, unless the body failed because the lead was
    ///   lost; and ``RedlockError`` with `shutDown`, `nested` or `invalidConfiguration`.
    public func lead(
        _ resource: String, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (LeaderTerm) async throws -> Void
    ) async throws {
        var request = try electionRequest(resource, ttl: ttl, options: options)
        // A request reports an outage only at the end of its wait, so the warning needs no further delay.
        var outageWarning = OutageWarning(after: .zero)
        var nextTermAt = now
        while true {
            await sleep(until: nextTermAt)
            guard !Task.isCancelled, !GracefulShutdown.hasBegun else { return }
            var isElected = false
            do {
                guard let scope = try await awaitElection(request) else { return }
                isElected = true
                outageWarning.recordQuorum()
                nextTermAt = now + Self.minimumTermInterval
                recordEnd(of: request.call?.startedAt ?? now, wasTaken: false)
                // After its term, this process joins the wait queue at the back.
                defer { request.call = beginCandidacy() }
                try await GracefulShutdown.cancel {
                    try await self.run(in: scope) { try await body(LeaderTerm(lease: $0)) }
                }
            } catch {
                // Any error may be a library's way to report cancellation.
                if Task.isCancelled { return }
                if GracefulShutdown.hasBegun {
                    if isElected { logErrorDuringShutdown(error, ofLeaderOf: resource) }
                    return
                }
                // Candidacy goes on after a lost term or a failed election. Other errors are for the caller.
                guard let lockError = error as? RedlockError, lockError.resource == resource else { throw error }
                guard lockError.code == .lost || (!isElected && lockError.isRetryable) else { throw error }

                if lockError.code != .unreachable || lockError.cause == .tie {
                    outageWarning.recordQuorum()
                } else if outageWarning.recordFailure(at: now) {
                    logWarning("nobody can be elected, because too few servers can vote", about: resource)
                }
            }
        }
    }

    /// Builds the lock request that a candidate in a leader election repeats until it is elected.
    private func electionRequest(
        _ resource: String, ttl: Duration?, options: LeaseOptions
    ) throws(RedlockError) -> LockRequest {
        var options = options
        options.fencing = true
        options.reentrant = false
        var request = try request(resource, ttl: ttl, waiting: Self.electionWait, options)
        request.call = beginCandidacy()
        request.onGracefulShutdown = .stops
        return request
    }

    /// Begins a wait for the lead, which has no limit. Its repeated requests keep their position in the wait queue.
    private func beginCandidacy() -> CompositeCall { CompositeCall(startedAt: now, budget: CallBudget(giveUpAt: .distantFuture)) }

    /// Waits until this process is elected, and opens the term's `HeldScope`. Returns nil, and releases the lock, if
    /// the service is shutting down by then.
    private func awaitElection(_ request: LockRequest) async throws(RedlockError) -> HeldScope? {
        let lease = try await acquire(request)
        // A candidate can be elected during a shutdown, when the leader in its own service steps down.
        guard !GracefulShutdown.hasBegun else {
            await lease.releaseUnused()
            return nil
        }
        return try await enter(lease, request.options)
    }

    /// Logs the error with which a leader's body ended during a graceful shutdown, unless it is plainly a cancellation.
    private func logErrorDuringShutdown(_ error: any Error, ofLeaderOf resource: String) {
        if error is CancellationError || RedlockError.Code.cancelled ~= error { return }
        logWarning("the work of a leader ended with an error when its service shut down: \(error)", about: resource)
    }
}

// MARK: - Observing the leader

extension Redlock {
    /// The shortest time between two polls of an observer, which would otherwise spin while no node can be asked.
    private static let shortestPollInterval = Nanoseconds.milliseconds(1)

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
    ///   cancelled, or when its service or the client shuts down. If `resource` is not a valid name, a warning is
    ///   logged and the sequence is empty.
    public func leader(
        of resource: String, every interval: Duration = .seconds(1)
    ) -> some AsyncSequence<Leader?, Never> & Sendable {
        AsyncStream<Leader?> { [self] continuation in
            let key: LockKey
            do throws(RedlockError) {
                key = try configuration.key(resource)
            } catch {
                logWarning("nobody can lead under this name: \(error.message)", about: resource)
                continuation.finish()
                return
            }
            let poll = NodePoll(on: coordinator(of: key), timeout: max(configuration.attemptTimeout, .seconds(1)))
            let pollingTask = Task(executorPreference: taskExecutor) { [self] in
                await pollLeader(of: resource, key: key, using: poll, every: interval) { continuation.yield($0) }
                continuation.finish()
            }
            continuation.onTermination = { _ in pollingTask.cancel() }
        }
    }

    /// Polls the nodes until the task, its service or the client ends, and reports the first leader and every change.
    private func pollLeader(
        of resource: String, key: LockKey, using poll: NodePoll, every interval: Duration, onChange: (Leader?) -> Void
    ) async {
        var lastReported = LeaderStatus.unknown
        var outageWarning = OutageWarning()
        while !Task.isCancelled && !isClosed && !GracefulShutdown.hasBegun {
            let status = await readLeader(of: key, using: poll)
            if case .known(let leader) = status {
                if status != lastReported { onChange(leader) }
                lastReported = status
                outageWarning.recordQuorum()
            } else if outageWarning.recordFailure(at: now) {
                logWarning("too few servers answer to say who leads", about: resource)
            }
            await sleep(until: now + max(Nanoseconds(interval), Self.shortestPollInterval))
        }
    }

    /// Reads the lock's key and fencing counter from the nodes, and returns the holder on which a quorum agrees.
    private func readLeader(of key: LockKey, using poll: NodePoll) async -> LeaderStatus {
        let quorum = configuration.quorum
        let commands = [key.name, key.fenceName].map { [Array("GET".utf8), Array($0.utf8)] }
        let readings = await poll.ask(commands, parse: LeaderReading.init) { readings in
            readings.haveIdenticalQuorum(quorum) || readings.proveNoLeader(in: quorum)
        }
        if readings.proveNoLeader(in: quorum) { return .known(nil) }
        let agreeing = readings.ofMostCommonHolder
        guard agreeing.count >= quorum.needed, let holder = agreeing[0].holder else { return .unknown }
        // The term's token is the largest counter that a quorum has reached. Nodes that granted late may have a larger
        // one.
        let fencingToken = agreeing.map(\.fence).sorted(by: >)[quorum.needed - 1]
        return .known(Leader(name: LockValue(holder).name, fencingToken: fencingToken))
    }
}

/// What one poll of the nodes says about who leads an election.
private enum LeaderStatus: Equatable {
    /// The nodes' answers prove who the leader is. The value is nil if they prove that there is no leader.
    case known(Leader?)
    /// Too few nodes answered to tell who leads.
    case unknown
}

/// What one node has stored for a leadership lock.
private struct LeaderReading: Equatable {
    /// The value of the lock's key; nil if the node does not have the key, or the lock is in its cooldown.
    var holder: [UInt8]?
    /// The node's fencing counter for the lock; 0 if it has no holder or no counter.
    var fence: UInt64 = 0

    /// Parses the replies to `GET` for the key and for its fencing counter. Fails if the first reply is an error.
    init?(_ replies: [RESPValue]) {
        guard replies.count == 2 else { return nil }
        if case .error = replies[0] { return nil }
        guard case .bulk(let value) = replies[0], Cooldown(value: value) == nil else { return }
        holder = value
        fence = replies[1].text.flatMap { UInt64($0) } ?? 0
    }
}

extension [LeaderReading] {
    /// The answers of those nodes that name the most common holder of the leadership lock; empty if no node stores
    /// the lock.
    fileprivate var ofMostCommonHolder: [LeaderReading] {
        let readingsByHolder = compactMap(\.holder).map { holder in filter { $0.holder == holder } }
        return readingsByHolder.max { $0.count < $1.count } ?? []
    }

    /// Whether a quorum of the nodes reports the same holder and the same fencing counter.
    fileprivate func haveIdenticalQuorum(_ quorum: Quorum) -> Bool {
        contains { reading in count { $0 == reading } >= quorum.needed }
    }

    /// Whether no holder can have a quorum, even if all nodes that did not answer have its key.
    fileprivate func proveNoLeader(in quorum: Quorum) -> Bool {
        let unanswered = quorum.nodes - count
        return ofMostCommonHolder.count + unanswered < quorum.needed
    }
}
