import RedlockCore
import RedlockNode

// Acquiring one lock. Every kind of call ends up in `requestLease`, which turns a `LockRequest` into a `LeaseRecord`,
// posts that to the mailbox of the key's quorum coordinator, and suspends the caller until the coordinator has decided.

extension Redlock {
    /// Acquires a lock, waiting for it if necessary, and returns a lease that you must release.
    ///
    /// > Important: Passing a `ttl` turns automatic extension off, unlike in `withLock`. The lease then ends after that
    /// > ttl unless you call ``Lease/extend(to:)``. Add `options: .extending` to have both.
    ///
    /// **Guaranteed:** when this returns, the lock is held, and ``Lease/remainingValidity`` says for how long. When
    /// this throws, the lock is not held, and every key that was stored is rolled back, even on nodes that did not
    /// answer. Waiting clients get the lock in the order of their requests, to within a few milliseconds: see
    /// <doc:TakingLocks#Waiting>.
    ///
    /// - Parameters:
    ///   - resource: The name to lock: 1 to 65,536 bytes of UTF-8, including the key prefix.
    ///   - mode: Whether to hold the lock exclusively, which is the default, or to share it: see <doc:LockTypes>.
    ///   - ttl: How long the nodes keep the lock if nobody extends or releases it: 10 ms to `maxTTL`, in whole
    ///     milliseconds. By default 30 s, or `maxTTL` if that is less.
    ///   - waiting: How long to wait while another client holds the lock, or while nodes are down. The default is
    ///     ``RedlockConfiguration/waiting``. With `.zero`, the call tries once, as `tryAcquire` does. Slow nodes can add a
    ///     few attempt timeouts to this time (<doc:Guarantees>), and ``RedlockConfiguration/waitingForNodes`` gives
    ///     outages a limit of their own.
    ///   - options: How the lease is kept. The default is `.extending` without a `ttl`, and `.manual` with one.
    /// - Returns: The lease on the lock.
    /// - Throws: ``RedlockError`` with one of these codes:
    ///   - `contended` if another client held the lock until the wait ended. Worth retrying.
    ///   - `unreachable` if too few nodes could vote. Worth retrying when they are back.
    ///   - `expired` if the grant came so late that the ttl was used up. Use a longer ttl.
    ///   - `nested` if a `withLock` around this call holds the lock.
    ///   - `cancelled` if the task was cancelled, or if its `ServiceGroup` began to shut down.
    ///   - `shutDown` if the client was shut down.
    ///   - `invalidConfiguration` if an argument cannot be used.
    public func acquire(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration? = nil, waiting: Duration? = nil,
        options: LeaseOptions? = nil
    ) async throws(RedlockError) -> Lease {
        try await acquire(try request(resource, mode, ttl: ttl, waiting: waiting, options ?? .usual(ttl: ttl)))
    }

    /// Tries once to acquire a lock without waiting for its holder, and returns a lease that you must release.
    ///
    /// The call takes about one round trip. If several clients split the votes so that none has a quorum, they retry
    /// until one has the lock, and throw `unreachable` if that takes too long. The attempt is postponed while
    /// the client is still connecting, or sends more requests than its nodes can handle. After
    /// ``RedlockConfiguration/waiting``, a postponed call throws `unreachable`. If
    /// ``RedlockConfiguration/waitingForNodes`` is set, the call also waits that long for an outage to end.
    ///
    /// **Guaranteed:** when this returns a lease, the lock is held. Otherwise it is not held, and every key that was
    /// stored is rolled back.
    ///
    /// - Parameters:
    ///   - resource: The name to lock: 1 to 65,536 bytes of UTF-8, including the key prefix.
    ///   - mode: Whether to hold the lock exclusively, which is the default, or to share it: see <doc:LockTypes>.
    ///   - ttl: How long the nodes keep the lock if nobody extends or releases it: 10 ms to `maxTTL`. By default 30 s,
    ///     or `maxTTL` if that is less.
    ///   - options: How the lease is kept. The default is `.extending` without a `ttl`, and `.manual` with one.
    /// - Returns: The lease, or nil if the lock has a holder, which may be a `withLock` around this call. A shared lock
    ///   is also refused while another client waits for exclusive access.
    /// - Throws: The errors of ``acquire(_:_:ttl:waiting:options:)-(String,_,_,_,_)``, except `contended` and `nested`.
    public func tryAcquire(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration? = nil, options: LeaseOptions? = nil
    ) async throws(RedlockError) -> Lease? {
        try await tryAcquire(try request(resource, mode, ttl: ttl, options ?? .usual(ttl: ttl)))
    }
}

// MARK: - From a request to a lease

extension Redlock {
    /// The ttl of a call that names none, unless `maxTTL` is shorter.
    static let defaultTTL = Duration.seconds(30)

    /// Builds the request for one resource: validates the name, derives its key, and fills in the default ttl.
    func request(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration?, waiting: Duration? = nil,
        _ options: LeaseOptions
    ) throws(RedlockError) -> LockRequest {
        jobNames.check(lock: resource, in: self)
        return LockRequest(
            resource: resource, key: try configuration.key(resource), mode: mode,
            ttl: ttl ?? min(Self.defaultTTL, configuration.maxTTL.duration), waiting: waiting, options: options,
            onGracefulShutdown: configuration.settings.waitsThroughShutdown ? .keepsWaiting : .takesOnlyFreeLock)
    }

    /// Acquires the lock that `request` names, and waits for its holder for up to the request's `waiting`.
    func acquire(_ request: LockRequest) async throws(RedlockError) -> Lease {
        try refuseNesting(request)
        let startedAt = now
        do {
            let giveUpAt = startedAt + (try configuration.waiting(request.waiting))
            return try await requestLease(request, startedAt: startedAt, giveUpAt: giveUpAt)
        } catch  where isEndedByGracefulShutdown(error, request) {
            guard let lease = try await acquireIfFree(request) else { throw error }
            return lease
        } catch {
            throw explainNesting(error, request)
        }
    }

    /// Tries once more to acquire a lock, after the service's graceful shutdown has ended the wait for it. Returns
    /// nil if the lock has a holder.
    private func acquireIfFree(_ request: LockRequest) async throws(RedlockError) -> Lease? {
        let startedAt = now
        do {
            return try await requestLease(request, startedAt: startedAt, giveUpAt: startedAt)
        } catch  where error.code == .contended {
            return nil
        }
    }

    /// Tries once to acquire the lock that `request` names. Returns nil if the lock has a holder.
    func tryAcquire(_ request: LockRequest) async throws(RedlockError) -> Lease? {
        do {
            return try await acquireWithoutWaiting(request)
        } catch  where error.code == .contended {
            return nil
        }
    }

    /// Tries once to acquire the lock that `request` names, and throws `contended` if the lock has a holder.
    func acquireWithoutWaiting(_ request: LockRequest) async throws(RedlockError) -> Lease {
        do {
            return try await requestLease(request, startedAt: now, giveUpAt: nil)
        } catch  where isEndedByGracefulShutdown(error, request) {
            guard let lease = try? await acquireIfFree(request) else { throw error }
            return lease
        }
    }

    /// Whether a graceful shutdown has ended a request, possibly before any node had answered. A free lock is still granted.
    private func isEndedByGracefulShutdown(_ error: RedlockError, _ request: LockRequest) -> Bool {
        error.code == .cancelled && !Task.isCancelled && request.onGracefulShutdown != .stops
    }

    /// How long a request of `call` may be postponed while the client connects or is overloaded.
    func postponementLimit(within call: CompositeCall) -> Nanoseconds {
        call.budget.waiting(at: now) + configuration.attemptTimeout / 2
    }

    /// Creates the `LeaseRecord` for a request, submits it to its coordinator, and waits for the grant.
    ///
    /// - Parameter giveUpAt: The end of the wait for a holder; nil for a call that does not wait.
    private func requestLease(
        _ request: LockRequest, startedAt: Instant, giveUpAt: Instant?
    ) async throws(RedlockError) -> Lease {
        let (record, watchesShutdown) = try makeRecord(for: request, startedAt: startedAt, giveUpAt: giveUpAt)
        #if Services || Tracing
        if let tracer {
            let result = await tracer.trace(record) {
                watchesShutdown ? await submitAndWaitUnlessServiceEnds(record) : await submitAndWait(record)
            }
            return try result.get()
        }
        #endif
        let result = watchesShutdown ? await submitAndWaitUnlessServiceEnds(record) : await submitAndWait(record)
        return try result.get()
    }

    /// Validates a request, and creates its `LeaseRecord`. Also returns whether a graceful shutdown must end the wait.
    ///
    /// Never inlined, because the caller's task would keep this function's 3 KB of temporaries while it is suspended.
    @inline(never)
    private func makeRecord(
        for request: LockRequest, startedAt: Instant, giveUpAt: Instant?
    ) throws(RedlockError) -> (record: LeaseRecord, watchesShutdown: Bool) {
        let stopsWaitingAtShutdown = request.onGracefulShutdown != .keepsWaiting
        let mustNotWait = stopsWaitingAtShutdown && GracefulShutdown.hasBegun
        let giveUpAt = giveUpAt.map { mustNotWait ? startedAt : $0 }
        var parameters = try configuration.leaseParameters(request, startedAt: startedAt, giveUpAt: giveUpAt)
        if mustNotWait { parameters.budget?.stopWaitingForNodes(at: startedAt) }

        let waitsForHolder = giveUpAt != nil && !mustNotWait
        let waitsForNodes = (parameters.budget?.waitingForNodes ?? .zero) > .zero
        let watchesShutdown = stopsWaitingAtShutdown && (waitsForHolder || waitsForNodes)

        // A first attempt must end one attempt timeout after `giveUpAt`. Postponing it may use up half of that time.
        let waiting = try configuration.waiting(request.waiting)
        let firstAttemptBy = giveUpAt.map { $0 + parameters.attemptTimeout / 2 } ?? startedAt + waiting

        let record = LeaseRecord(
            request, coordinator: coordinator(of: request.key), parameters: parameters, startedAt: startedAt,
            firstAttemptBy: firstAttemptBy, journal: makeJournalIfTraced())
        return (record, watchesShutdown)
    }

    private func makeJournalIfTraced() -> LeaseJournal? {
        #if Services || Tracing
        tracer == nil ? nil : LeaseJournal()
        #else
        nil
        #endif
    }

    /// Submits `record` and waits for the grant, but cancels the request if the caller's `ServiceGroup` shuts down.
    private func submitAndWaitUnlessServiceEnds(_ record: LeaseRecord) async -> Result<Lease, RedlockError> {
        let result = await GracefulShutdown.watch {
            await submitAndWait(record)
        } onBegin: {
            record.coordinator.submit(.cancel(record))
        }
        if case .failure(let error) = result, error.code == .cancelled, !Task.isCancelled {
            return .failure(GracefulShutdown.error(record.resource))
        }
        return result
    }

    /// Posts `record` to its coordinator's mailbox and suspends until the lock is granted or the request has failed.
    /// Cancelling the task cancels the request.
    private func submitAndWait(_ record: LeaseRecord) async -> Result<Lease, RedlockError> {
        let result = await withTaskCancellationHandler {
            await record.coordinator.answer { .acquire(record, $0) }
        } onCancel: {
            record.coordinator.submit(.cancel(record))
        }
        return result.map { Lease(record, of: self) }
    }
}
