import Logging
import RedlockCore
import RedlockNode

extension Redlock {
    /// The time in which one process leads.
    public struct LeaderTerm: Sendable {
        /// The lease behind it, which says how long the term lasts.
        public let lease: Lease
    }

    /// Who leads, as the nodes know it.
    public struct Leader: Sendable, Hashable {
        /// The name that the leader's client has in ``RedlockConfiguration/holderName``; nil if it has none.
        public let name: String?
        /// The fencing token of the leader's term. If nodes disagree for a moment, it may be a little too large or too small.
        public let fencingToken: UInt64
    }

    /// Runs `body` whenever this process is elected, until the calling task is cancelled, its service shuts down, or `body` throws.
    ///
    /// ```swift
    /// try await redlock.lead("scheduler", ttl: .seconds(10)) { term in
    ///     while !Task.isCancelled { try await scheduler.tick(fencingToken: term.fencingToken) }
    /// }
    /// ```
    ///
    /// **Guaranteed:** the same as with `withLock`: the body is cancelled before another process can lead. After a crash there is a new
    /// leader within the `ttl` and 1.5 s, and after an orderly end within two round trips. A process that loses the lead, or cannot
    /// reach the nodes, waits for the next election, however long an outage lasts.
    ///
    /// - Parameters:
    ///   - resource: what the process leads.
    ///   - ttl: how long the nodes wait for a leader that has died: 10 ms to `maxTTL`. By default 30 s, or `maxTTL` if that is less.
    ///   - options: how the lease is kept. It always has a fencing token.
    ///   - body: the work of the leader. If it returns, processes that wait are elected before this one is elected again. Each term of a
    ///     process begins at least a second after its last one.
    /// - Throws: what the body throws; `shutDown`, `nested` or `invalidConfiguration`. It returns when the task is cancelled, or when a
    ///   `ServiceGroup` around it begins to shut down. The body is cancelled then, too. An error that it throws in a shutdown is logged, because
    ///   many libraries report a cancellation with errors of their own.
    public func lead(
        _ resource: String, ttl: Duration? = nil, options: LeaseOptions = .extending,
        @_inheritActorContext @_implicitSelfCapture _ body: @escaping @Sendable (LeaderTerm) async throws -> Void
    ) async throws {
        var options = options
        options.fencing = true
        options.reentrant = false
        options.waitingForNodes = nil
        // Long enough for an outage to count as one. The place in line stays the same.
        var request = try request(resource, ttl: ttl, waiting: .seconds(10), options)
        request.callStartedAt = now
        request.onGracefulShutdown = .stops
        var hasWarned = false
        var nextTerm = now
        while true {
            // Work that returns or fails at once must not keep the nodes busy.
            await pause(until: nextTerm)
            guard !Task.isCancelled, !GracefulShutdown.hasBegun else { return }
            var isElected = false
            do {
                let lease = try await acquire(request)
                // A service that shuts down can be elected when its own leader steps down.
                guard !GracefulShutdown.hasBegun else { return await lease.giveBack() }
                let scope = try await enter(lease, options)
                isElected = true
                hasWarned = false
                nextTerm = now + .seconds(1)
                noteEnd(of: request.callStartedAt ?? now, wasTaken: false)
                defer { request.callStartedAt = now }
                try await GracefulShutdown.cancel { try await self.run(in: scope) { try await body(LeaderTerm(lease: $0)) } }
            } catch {
                // Many libraries report that they were cancelled with errors of their own.
                if Task.isCancelled { return }
                if GracefulShutdown.hasBegun {
                    if isElected, !(error is CancellationError || RedlockError.Code.cancelled ~= error) {
                        warn("the work of a leader ended with an error when its service shut down: \(error)", resource)
                    }
                    return
                }
                // An error of the body is for the caller, unless the body had to stop because the lead was lost.
                guard let lock = error as? RedlockError, lock.resource == resource, lock.code == .lost || !isElected && lock.isRetryable
                else { throw error }
                if lock.code == .unreachable, !hasWarned { warn("nobody can be elected, because too few servers can vote", resource) }
                hasWarned = lock.code == .unreachable
            }
        }
    }

    /// Who leads now, and after each change.
    ///
    /// ```swift
    /// for await leader in redlock.leader(of: "scheduler") { print(leader?.name ?? "nobody leads") }
    /// ```
    ///
    /// An element is nil if nobody leads. While too few nodes can vote, there are no new elements. The sequence ends when its task is
    /// cancelled, or when its service or the client shuts down. Use it for people and dashboards only: when you read an element, another
    /// process may lead already.
    ///
    /// - Parameters:
    ///   - resource: the name that was given to `lead`.
    ///   - interval: how often to ask the nodes. A leader that led for less may be left out.
    public func leader(of resource: String, every interval: Duration = .seconds(1)) -> some AsyncSequence<Leader?, Never> & Sendable {
        AsyncStream { [self] continuation in
            let key: LockKey
            do throws(RedlockError) { key = try configuration.key(resource) } catch {
                warn("nobody can lead under this name: \(error.message)", resource)
                return continuation.finish()
            }
            let poll = NodePoll(on: coordinator(of: key), timeout: max(configuration.attemptTimeout, .seconds(1)))
            let polling = Task(executorPreference: taskExecutor) { [self] in
                var last: Leader??
                var knownAt = now
                var hasWarned = false
                while !Task.isCancelled && !isClosed && !GracefulShutdown.hasBegun {
                    if let leader = await leader(of: key, asking: poll) {
                        if last != .some(leader) { continuation.yield(leader) }
                        last = .some(leader)
                        knownAt = now
                        hasWarned = false
                    } else if !hasWarned, now - knownAt > .seconds(5) {
                        warn("too few servers answer to say who leads", resource)
                        hasWarned = true
                    }
                    await pause(until: now + Nanoseconds(interval))
                }
                continuation.finish()
            }
            continuation.onTermination = { _ in polling.cancel() }
        }
    }

    func warn(_ message: Logger.Message, _ resource: String) {
        coordinator(of: LockKey(resource)).logger.log(.warning, message, resource: resource)
    }

    /// The holder that a quorum of the nodes agrees about. `.some(nil)` if there is none, and `.none` if too few nodes answered to say.
    private func leader(of key: LockKey, asking poll: NodePoll) async -> Leader?? {
        let quorum = configuration.quorum
        let commands = [key.name, key.fenceName].map { [Array("GET".utf8), Array($0.utf8)] }
        let readings = await poll.ask(commands, parse: LeaderReading.init) { readings in
            let isUnanimous = readings.contains { reading in readings.count { $0 == reading } >= quorum.needed }
            return isUnanimous || readings.showNoLeader(in: quorum)
        }
        if readings.showNoLeader(in: quorum) { return .some(nil) }
        let agreeing = readings.ofMostCommonHolder
        guard agreeing.count >= quorum.needed, let holder = agreeing[0].holder else { return .none }
        // A quorum has stored the number of the term. Nodes that were late may have a larger one.
        return Leader(name: LockValue(holder).name, fencingToken: agreeing.map(\.fence).sorted(by: >)[quorum.needed - 1])
    }
}

/// What one node has stored about a leadership.
private struct LeaderReading: Equatable {
    /// The value of the lock's key; nil if there is none.
    var holder: [UInt8]?
    var fence: UInt64 = 0

    /// Reads the replies to `GET` for the key and for its fencing counter; nil if the node refused the first.
    init?(_ replies: [RESPValue]) {
        guard replies.count == 2 else { return nil }
        if case .error = replies[0] { return nil }
        guard case .bulk(let value) = replies[0] else { return }
        holder = value
        fence = replies[1].text.flatMap { UInt64($0) } ?? 0
    }
}

extension [LeaderReading] {
    fileprivate var ofMostCommonHolder: [LeaderReading] {
        compactMap(\.holder).map { holder in filter { $0.holder == holder } }.max { $0.count < $1.count } ?? []
    }

    /// Whether nobody has a quorum, whatever the nodes have that did not answer.
    fileprivate func showNoLeader(in quorum: Quorum) -> Bool { ofMostCommonHolder.count + (quorum.nodes - count) < quorum.needed }
}
