import Logging
import RedlockCore
import RedlockNode

/// One process's part in a leader election.
///
/// The leader is the holder of an exclusive lock with a fencing token, and the other candidates wait in that lock's wait
/// queue.
struct Candidate {
    /// How long a candidate in a leader election waits for the lock before it repeats its request. It is long
    /// enough that the request fails with `unreachable` only in a real outage of the nodes.
    private static let electionWait = Duration.seconds(10)
    /// The least time between the starts of two leadership terms in one call of `lead`, so that a body that returns
    /// or fails at once does not keep the nodes busy.
    private static let minimumTermInterval = Nanoseconds.seconds(1)

    let acquirer: LockAcquirer

    private var runtime: ClientRuntime { acquirer.runtime }
    private var bodies: BodyRunner { BodyRunner(runtime: runtime) }

    /// Runs `body` each time this process is elected, as `Redlock.lead` describes.
    func lead(
        _ resource: String, ttl: Duration?, options: LeaseOptions, _ body: @escaping @Sendable (LeaderTerm) async throws -> Void
    ) async throws {
        var request = try electionRequest(resource, ttl: ttl, options: options)
        // A request reports an outage only at the end of its wait, so the warning needs no further delay.
        var outageWarning = OutageWarning(after: .zero)
        var nextTermAt = runtime.now
        while true {
            await runtime.sleep(until: nextTermAt, atShutdown: .stops)
            guard !Task.isCancelled, !GracefulShutdown.hasBegun else { return }
            var isElected = false
            do {
                guard let scope = try await awaitElection(request) else { return }
                isElected = true
                outageWarning.recordQuorum()
                nextTermAt = runtime.now + Self.minimumTermInterval
                runtime.recordEnd(of: request.call?.startedAt ?? runtime.now, wasTaken: false)
                // After its term, this process joins the wait queue at the back.
                defer { request.call = beginCandidacy() }
                try await runTerm(in: scope, of: request, body)
            } catch {
                // Any error may be a library's way to report cancellation.
                if Task.isCancelled { return }
                if GracefulShutdown.hasBegun {
                    if isElected { logErrorDuringShutdown(error, ofLeaderOf: resource) }
                    return
                }
                // Candidacy goes on after a lost term or a failed election. Other errors are for the caller.
                guard let lockError = error as? RedlockError, resource.hasSameBytes(as: lockError.resource),
                    lockError.code == .lost || (!isElected && lockError.isRetryable)
                else {
                    if isElected { logDeparture(after: error, from: request) }
                    throw error
                }

                if lockError.code != .unreachable || lockError.cause == .tie {
                    outageWarning.recordQuorum()
                } else if outageWarning.recordFailure(at: runtime.now) {
                    runtime.logWarning("nobody can be elected, because too few servers can vote", about: resource)
                }
            }
        }
    }

    /// Builds the lock request that a candidate in a leader election repeats until it is elected.
    private func electionRequest(
        _ resource: String, ttl: Duration?, options: LeaseOptions
    ) throws(RedlockError) -> LockRequest {
        try runtime.configuration.requireScripts(for: "leader election", otherwise: "use withLock")
        var options = options
        options.fencing = true
        options.reentrant = false
        var request = try acquirer.request(resource, ttl: ttl, waiting: Self.electionWait, options)
        request.call = beginCandidacy()
        request.shutdownPolicy = .stops
        return request
    }

    /// Begins a wait for the lead, which has no limit. Its repeated requests keep their position in the wait queue.
    private func beginCandidacy() -> CompositeCall { CompositeCall(startedAt: runtime.now, budget: CallBudget(giveUpAt: .distantFuture)) }

    /// Waits until this process is elected, and opens the term's `HeldScope`. Returns nil, and releases the lock, if
    /// the service is shutting down by then.
    private func awaitElection(_ request: LockRequest) async throws(RedlockError) -> HeldScope? {
        let lease = try await acquirer.acquire(request)
        // A candidate can be elected during a shutdown, when the leader in its own service steps down.
        guard !GracefulShutdown.hasBegun else {
            await lease.releaseUnused()
            return nil
        }
        return try await bodies.enter(lease, request.options)
    }

    /// Runs `body` for one term, and logs its start and its end. The fencing token orders the terms of all processes.
    private func runTerm(
        in scope: HeldScope, of request: LockRequest, _ body: @escaping @Sendable (LeaderTerm) async throws -> Void
    ) async throws {
        let logger = runtime.coordinator(of: request.key).logger
        let term = "fencing token \(scope.lease.fencingToken)"
        logger.log(.info, "this client has become the leader", resource: request.resource, reason: term)
        defer { logger.log(.info, "this client is no longer the leader", resource: request.resource, reason: term) }
        try await GracefulShutdown.cancel {
            try await bodies.run(in: scope) { try await body(LeaderTerm(lease: $0)) }
        }
    }

    /// Logs that a body's error has ended the candidacy, because `lead` often runs in a task whose result nobody reads.
    private func logDeparture(after error: any Error, from request: LockRequest) {
        guard runtime.outage?.code != .shutDown else { return }
        let logger = runtime.coordinator(of: request.key).logger
        let remedy = "to stay a candidate, catch the error in the closure, and begin that catch with `try Task.checkCancellation()`"
        logger.log(
            .error, "a leader has left the election, because its closure threw; \(remedy)", resource: request.resource, reason: "\(error)")
        // As for a job, an error's details may hold private data.
        logger.log(.debug, "a leader's error in detail", resource: request.resource, reason: String(reflecting: error))
    }

    /// Logs the error with which a leader's body ended during a graceful shutdown, unless it is plainly a cancellation.
    private func logErrorDuringShutdown(_ error: any Error, ofLeaderOf resource: String) {
        if error is CancellationError || RedlockError.Code.cancelled ~= error { return }
        runtime.logWarning("the work of a leader ended with an error when its service shut down: \(error)", about: resource)
    }
}
