import NIOCore
import RedlockCore
import RedlockNode
import Synchronization

/// Acquires single locks. Lock sets, semaphores, elections and jobs are built from those.
///
/// Every kind of call ends up in `requestLease`, which turns a `LockRequest` into a `LeaseRecord`, posts that to the
/// mailbox of the key's quorum coordinator, and suspends the caller until the coordinator has decided.
final class LockAcquirer: Sendable {
    /// The ttl of a call that names none, unless `maxTTL` is shorter.
    static let defaultTTL = Duration.seconds(30)

    let runtime: ClientRuntime
    /// Stored here too, because reading it through `runtime` makes the compiler copy all of it for each request.
    private let configuration: ValidatedConfiguration
    let jobNames = JobNames()
    let requestTimeoutWarning = Mutex(RequestTimeoutWarning())
    #if Services || Tracing
    /// Creates the spans of lock requests; nil if the client is not traced.
    let tracer: LeaseTracer?
    #endif

    init(in runtime: ClientRuntime, isTraced: Bool) {
        self.runtime = runtime
        configuration = runtime.configuration
        #if Services || Tracing
        tracer = isTraced ? LeaseTracer(nodes: configuration.endpoints) : nil
        #endif
    }

    var nesting: NestingCheck { NestingCheck(runtime: runtime) }

    /// Builds the request for one resource: validates the name, derives its key, and fills in the default ttl.
    func request(
        _ resource: String, _ mode: LockMode = .exclusive, ttl: Duration?, waiting: Duration? = nil,
        _ options: LeaseOptions
    ) throws(RedlockError) -> LockRequest {
        jobNames.check(lock: resource, in: runtime)
        return LockRequest(
            resource: resource, key: try configuration.key(resource), mode: mode,
            ttl: ttl ?? min(Self.defaultTTL, configuration.maxTTL.duration), waiting: waiting, options: options,
            shutdownPolicy: runtime.shutdownPolicy)
    }

    /// Throws if the request's ttl or options cannot be used. For a call that may wait before it makes the request.
    func validate(_ request: LockRequest) throws(RedlockError) {
        _ = try configuration.leaseParameters(request, startedAt: runtime.now, giveUpAt: nil)
    }

    /// Acquires the lock that `request` names, and waits for its holder for up to the request's `waiting`.
    func acquire(_ request: LockRequest) async throws(RedlockError) -> Lease {
        try nesting.refuseNesting(request)
        let warning = request.mode == .shared ? nesting.scheduleWarning(forReader: request) : nil
        defer { warning?.cancel() }
        let startedAt = runtime.now
        let giveUpAt = startedAt + (try configuration.waiting(request.waiting))
        do {
            return try await requestLease(request, startedAt: startedAt, giveUpAt: giveUpAt)
        } catch  where isEndedByGracefulShutdown(error, request) {
            guard let lease = try await acquireIfFree(request) else { throw error }
            return lease
        } catch {
            let error = nesting.explainNesting(error, request)
            let isWaitLeftOut = error.code == .contended && request.shutdownPolicy.endsWait && runtime.now < giveUpAt
            throw isWaitLeftOut && error.cause != .foreignKey ? error.continuing(with: .waitEndedByShutdown) : error
        }
    }

    /// Tries once more to acquire a lock, after the service's graceful shutdown has ended the wait for it. Returns
    /// nil if the lock has a holder.
    private func acquireIfFree(_ request: LockRequest) async throws(RedlockError) -> Lease? {
        let startedAt = runtime.now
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
            return try await requestLease(request, startedAt: runtime.now, giveUpAt: nil)
        } catch  where isEndedByGracefulShutdown(error, request) {
            guard let lease = try? await acquireIfFree(request) else { throw error }
            return lease
        }
    }

    /// Whether a graceful shutdown has ended a request, possibly before any node had answered. A free lock is still granted.
    private func isEndedByGracefulShutdown(_ error: RedlockError, _ request: LockRequest) -> Bool {
        error.code == .cancelled && !Task.isCancelled && request.shutdownPolicy != .stops
    }

    /// How long a request of `call` may be postponed while the client connects or is overloaded.
    func postponementLimit(within call: CompositeCall) -> Nanoseconds {
        call.budget.waiting(at: runtime.now) + configuration.attemptTimeout / 2
    }

    /// Creates the `LeaseRecord` for a request, submits it to its coordinator, and waits for the grant.
    ///
    /// - Parameter giveUpAt: The end of the wait for a holder; nil for a call that does not wait.
    private func requestLease(
        _ request: LockRequest, startedAt: Instant, giveUpAt: Instant?
    ) async throws(RedlockError) -> Lease {
        let (record, policy) = try makeRecord(for: request, startedAt: startedAt, giveUpAt: giveUpAt)
        #if Services || Tracing
        if let tracer {
            let result = await tracer.trace(record) {
                policy == .keepsWaiting ? await submitAndWait(record) : await submitAndWait(record, under: policy)
            }
            return try result.get()
        }
        #endif
        let result = policy == .keepsWaiting ? await submitAndWait(record) : await submitAndWait(record, under: policy)
        return try result.get()
    }

    /// Validates a request, and creates its `LeaseRecord`. Also returns what a graceful shutdown does to the wait for its answer.
    ///
    /// Never inlined, because the caller's task would keep this function's 3 KB of temporaries while it is suspended.
    @inline(never)
    private func makeRecord(
        for request: LockRequest, startedAt: Instant, giveUpAt: Instant?
    ) throws(RedlockError) -> (record: LeaseRecord, policy: ShutdownPolicy) {
        let mustNotWait = request.shutdownPolicy.endsWait
        let giveUpAt = giveUpAt.map { mustNotWait ? startedAt : $0 }
        var parameters = try configuration.leaseParameters(request, startedAt: startedAt, giveUpAt: giveUpAt)
        if mustNotWait { parameters.budget?.stopWaitingForNodes(at: startedAt) }

        let waitsForHolder = giveUpAt != nil && !mustNotWait
        let waitsForNodes = (parameters.budget?.waitingForNodes ?? .zero) > .zero
        let policy = waitsForHolder || waitsForNodes ? request.shutdownPolicy : .keepsWaiting

        // A first attempt must end one attempt timeout after `giveUpAt`. Postponing it may use up half of that time.
        let waiting = try configuration.waiting(request.waiting)
        let firstAttemptBy = giveUpAt.map { $0 + parameters.attemptTimeout / 2 } ?? startedAt + waiting

        let record = LeaseRecord(
            request, coordinator: runtime.coordinator(of: request.key), parameters: parameters, startedAt: startedAt,
            firstAttemptBy: firstAttemptBy, journal: makeJournalIfTraced())
        return (record, policy)
    }

    private func makeJournalIfTraced() -> LeaseJournal? {
        #if Services || Tracing
        tracer == nil ? nil : LeaseJournal()
        #else
        nil
        #endif
    }

    /// Submits `record` and waits for the grant, but cancels the request if a graceful shutdown ends that wait.
    private func submitAndWait(_ record: LeaseRecord, under policy: ShutdownPolicy) async -> Result<Lease, RedlockError> {
        let result = await policy.watch {
            await submitAndWait(record)
        } onEnd: {
            record.coordinator.submit(.cancel(record))
        }
        if case .failure(let error) = result, error.code == .cancelled, !Task.isCancelled {
            return .failure(RedlockError(.cancelled, about: record.resource, .cancelledByShutdown))
        }
        return result
    }

    /// Posts `record` to its coordinator's mailbox and suspends until the lock is granted or the request has failed.
    /// Cancelling the task cancels the request.
    private func submitAndWait(_ record: LeaseRecord) async -> Result<Lease, RedlockError> {
        let result = await record.coordinator.submitAndAwaitAnswer {
            .acquire(record, $0)
        } onCancel: {
            record.coordinator.submit(.cancel(record))
        }
        return result.map { Lease(record, of: self) }
    }
}
