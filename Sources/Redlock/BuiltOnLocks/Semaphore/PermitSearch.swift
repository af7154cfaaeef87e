import NIOCore
import RedlockCore
import RedlockNode

/// The state of one call that acquires a permit of a semaphore.
///
/// **Problem.** Each permit is a separate lock (Protocol.md, C13). Requesting up to a thousand locks in turn to find a
/// free one would be too slow, and every waiting call would multiply that load. Yet a call may report "all permits are
/// taken" only if that is true.
///
/// **Idea.** The calls of one client form a FIFO `PermitQueue`, and share what they learn. A *survey* reads the keys of
/// all permits from a quorum in one round trip. Its result is only a hint for the next lock request, so safety never
/// depends on it. A call repeats one of three steps until it has a permit or an error:
///
/// * **Waiting** (`PermitSearch+Waiting.swift`). The head of the queue requests a permit that a survey or a local
///   release has shown to be free. If there is none, or other clients wait for it, it queues for the `Turnstile`, and then looks
///   for the next released permit (`PermitSearch+Looking.swift`). The calls behind it sleep.
/// * **Verifying** (`PermitSearch+Verifying.swift`). A call that does not wait, or whose deadline has passed, takes a
///   free permit or proves that every permit has had a holder since the call began.
/// * **Waiting out an outage** (`PermitSearch+Outage.swift`), if the call has a `waitingForNodes`.
///
/// **Example.** Other clients hold permits 0 and 1 of 3, and calls A and B of this client wait. A surveys, finds permit
/// 2 free and nobody waiting, and acquires it. B becomes the head, and takes the turnstile. Later calls of all clients
/// queue behind B, which gets whichever permit is released first.
struct PermitSearch {
    typealias Permit = RedlockSemaphore.Permit

    /// After this many refusals in a row, a call stops racing other clients for permits that seem free.
    static let maxConsecutiveRefusals = 8

    let semaphore: RedlockSemaphore
    let ttl: Duration?
    let options: LeaseOptions
    /// Whether the call waits while all permits are taken: true for `acquire`, false for `tryAcquire`.
    let waitsForHolders: Bool
    /// The call's entry in the client's `PermitQueue`.
    let waiter: PermitWaiter
    let call: CompositeCall

    /// Whether the call has waited behind another call or at the nodes. The metrics count such a call as contended.
    private(set) var hasWaited = false
    /// Since when the call has looked for a permit in this turn.
    var lookingSince: Instant?
    /// How many of the call's requests were refused since it last enqueued at the nodes, or began verifying.
    var refusals = 0
    /// Whether one of those requests failed with an error. The call then waits at the nodes, where retries have a backoff.
    private(set) var isBackingOff = false
    /// The call ignores surveys that began before this time. Nil until it first needs one.
    var surveyCutoff: PermitQueue.LogicalTime?
    /// When a verifying call stops waiting for other calls' requests, and makes its own. Nil until it begins verifying.
    var verificationDeadline: Instant?
    /// The call ignores signs of an outage until this instant, because a quorum has just voted on one of its requests.
    var ignoresOutageUntil = Instant.distantPast

    var acquirer: LockAcquirer { semaphore.acquirer }
    var runtime: ClientRuntime { semaphore.runtime }
    var queue: PermitQueue { semaphore.queue }
    var turnstile: Turnstile { semaphore.turnstile }
    var mayRace: Bool { !isBackingOff && refusals < Self.maxConsecutiveRefusals }
    var attemptTimeout: Nanoseconds { runtime.configuration.attemptTimeout }

    /// Whether the call waits for holders, and has time left for that.
    var hasTimeToWait: Bool { waitsForHolders && call.budget.waiting(at: runtime.now) > .zero }

    /// Acquires a permit of `semaphore`.
    ///
    /// - Parameters:
    ///   - waiting: the call's time limit. If `waitsForHolders` is false, it covers only connecting and overload.
    ///   - waitsForHolders: whether to wait while all permits are taken.
    /// - Throws: `contended` if all permits are taken. Every error names the semaphore, never a permit's lock.
    static func acquire(
        from semaphore: RedlockSemaphore, ttl: Duration?, waiting: Duration?, options: LeaseOptions, waitsForHolders: Bool
    ) async throws(RedlockError) -> Permit {
        do {
            // A call with an invalid ttl must not wait first.
            try semaphore.acquirer.validate(semaphore.acquirer.request(semaphore.lockName(of: 0), ttl: ttl, options))
        } catch {
            throw error.naming(semaphore.name)
        }
        let call = try CompositeCall(in: semaphore.runtime, waiting: waiting, options: options)
        try semaphore.validatePermits()
        let waiter = semaphore.queue.join(at: call.startedAt)
        semaphore.runtime.report(.countWaiting(1))
        var search = PermitSearch(
            semaphore: semaphore, ttl: ttl, options: options, waitsForHolders: waitsForHolders, waiter: waiter, call: call)
        return try await search.run()
    }

    /// Acquires a permit, and reports the outcome to the metrics. Throws `nested` if the call would wait for
    /// permits that its own enclosing `withPermit` calls all hold.
    ///
    /// The search leaves the caller's actor, because later calls would wait behind it for as long as that is busy.
    @concurrent private mutating func run() async throws(RedlockError) -> Permit {
        defer {
            queue.leave(waiter)
            turnstile.releaseIfUnwanted(by: queue)
            runtime.report(.countWaiting(-1))
        }
        if waitsForHolders, try enclosingCallsHoldAllPermits(where: \.isSurelyWaiting) {
            throw error(
                .nested,
                "this task already holds \(allPermitsPhrase) and would wait for itself forever; use the permit that it has, or start a Task for work that should wait"
            )
        }
        do {
            let permit = try await stepUntilGranted()
            runtime.recordEnd(of: call.startedAt, wasTaken: hasWaited)
            return permit
        } catch {
            runtime.recordEnd(of: call.startedAt, error, wasTaken: hasWaited || error.code == .contended)
            guard waitsForHolders, error.code == .contended, try enclosingCallsHoldAllPermits() else { throw error }
            throw self.error(
                .nested,
                "the calls around this one held \(allPermitsPhrase) all the time; if one of them waits for this call, use its permit, otherwise wait longer"
            )
        }
    }

    private mutating func stepUntilGranted() async throws(RedlockError) -> Permit {
        while true {
            if Task.isCancelled { throw error(.cancelled) }
            if isShutDown { throw error(.shutDown) }
            let permit: Permit?
            if mustWaitOutOutage {
                permit = try await outageStep()
            } else if hasTimeToWait, !runtime.mustStopWaiting {
                permit = try await waitingStep()
            } else {
                permit = try await verifyingStep()
            }
            if let permit { return permit }
        }
    }

    /// Prepares a retry after a lock request has failed, or rethrows `error` if the call's limits allow none.
    mutating func recover(from error: RedlockError) throws(RedlockError) {
        guard hasTimeToWait, !call.isEnded(by: error), !runtime.mustStopWaiting else { throw error }
        isBackingOff = true
    }

    /// Lets the call race for free permits again, however its earlier requests have ended.
    mutating func resumeRacing() {
        refusals = 0
        isBackingOff = false
    }

    // MARK: Sleeping

    /// Whether the client is shutting down, or has lost its event loop.
    var isShutDown: Bool { queue.isClosed || runtime.isClosed }

    mutating func beginWaiting() {
        if !hasWaited { runtime.report(.note(.joinedWaitQueue(length: queue.callCount))) }
        hasWaited = true
    }

    /// Suspends the call until `deadline`, a wake-up from the queue, or cancellation.
    func sleep(until deadline: Instant) async {
        let timer = runtime.schedule(in: deadline - runtime.now) { [waiter] in waiter.wake() }
        await waiter.sleep()
        timer.cancel()
    }

    /// Sleeps as `sleep(until:)` does, and also wakes when a graceful shutdown ends the call's wait.
    func sleepUnlessShuttingDown(until deadline: Instant) async {
        await runtime.shutdownPolicy.watch {
            await sleep(until: deadline)
        } onEnd: { [waiter] in
            waiter.wake()
        }
    }

    // MARK: Errors

    /// Makes an error that names the semaphore, and has the duration of the whole call.
    func error(_ code: RedlockError.Code, _ wording: ErrorWording? = nil) -> RedlockError {
        RedlockError(code, about: semaphore.name, wording, elapsed: (runtime.now - call.startedAt).duration)
    }

    /// The error after verifying that all permits are taken: `contended`, or `cancelled` if a graceful shutdown has cut
    /// the wait short.
    var allTakenError: RedlockError {
        if hasTimeToWait, runtime.mustStopWaiting { return error(.cancelled, .cancelledByShutdown) }
        return error(.contended, "\(allPermitsPhrase) \(semaphore.permits == 1 ? "is" : "are") held; try again later")
    }

    /// The subject of error messages, such as `all 3 permits of "reports"`.
    private var allPermitsPhrase: String {
        let permits = semaphore.permits == 1 ? "the only permit" : "all \(semaphore.permits) permits"
        return "\(permits) of \(Quoting.inMessage(semaphore.name))"
    }

    /// Whether every permit is held by a `withPermit` call that encloses this call, and the `HeldScope` of each
    /// such call satisfies `condition`.
    private func enclosingCallsHoldAllPermits(where condition: (HeldScope) -> Bool = { _ in true }) throws(RedlockError) -> Bool {
        guard HeldScope.open != nil else { return false }
        for slot in 0..<semaphore.permits {
            guard let scope = acquirer.nesting.holder(of: try lockRequest(for: slot)), condition(scope) else { return false }
        }
        return true
    }
}
