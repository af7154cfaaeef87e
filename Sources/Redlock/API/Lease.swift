import RedlockCore
import RedlockNode
import Synchronization

extension Redlock {
    /// A lock that you hold for a limited time.
    ///
    /// `withLock` passes a lease to its body and releases it afterwards. Release a lease from `acquire` or `tryAcquire`
    /// yourself, with ``release()``. A lease that is deallocated while held is released in the background, and a
    /// warning is logged. A lease can be used from several tasks.
    ///
    /// **Guaranteed:** while ``isValid`` is true, no other client holds the lock, unless all holders share it.
    /// <doc:Guarantees> lists the assumptions behind that.
    ///
    /// **Not guaranteed:** exclusion after a forced release by an operator, which the lease notices only at its next
    /// extension. Nor that a write arrives while the lease is valid, because a process can be frozen between the check
    /// and the write. Only storage that checks the ``fencingToken`` is safe against both.
    ///
    /// ## Topics
    ///
    /// ### Identifying the lock
    ///
    /// - ``resource``
    /// - ``resources``
    /// - ``mode``
    /// - ``fencingToken``
    ///
    /// ### Checking validity
    ///
    /// - ``isValid``
    /// - ``remainingValidity``
    /// - ``validUntil``
    /// - ``mustStopBy``
    /// - ``waitForLoss()``
    ///
    /// ### Extending and releasing
    ///
    /// - ``extend(to:)``
    /// - ``downgrade()``
    /// - ``release()``
    ///
    /// ### Deprecated
    ///
    /// - ``loss``
    public final class Lease: Sendable {
        /// The state that the lease shares with its quorum coordinator. For a lease on several resources, the state of
        /// the first lock.
        let record: LeaseRecord
        /// Keeps the `ClientRuntime` alive as long as the lease, because its coordinator extends and releases it.
        let acquirer: LockAcquirer
        /// One lease for each resource if this lease came from a call with a list of resources; otherwise empty.
        let parts: [Lease]
        /// How many `withLock` bodies run under this lease: the outermost one, plus reentrant ones.
        let runningBodies = Mutex(1)

        init(_ record: LeaseRecord, of acquirer: LockAcquirer, parts: [Lease] = []) {
            self.record = record
            self.acquirer = acquirer
            self.parts = parts
        }

        deinit {
            endHoldSpan()
            // Each part releases its own lock when it is deallocated.
            guard parts.isEmpty else { return }
            switch record.phase {
            case .held, .mustStop:
                record.coordinator.submit(.drop(record))
            case .pending, .lost, .released:
                // The keys of a lost lease stay until they expire, because its work may still be winding down.
                break
            }
        }
    }
}

// MARK: - State

extension Lease {
    /// The name of the locked resource, without the key prefix. For a lease on several, the first of ``resources``.
    public var resource: String { record.resource }

    /// Whether the lock is held exclusively or shared with other holders.
    public var mode: LockMode { record.isShared ? .shared : .exclusive }

    /// Whether you hold the lock at this moment. If not, another client may hold it, so stop the work.
    ///
    /// The check is local. It reads a clock that keeps counting while the machine is suspended.
    public var isValid: Bool {
        let now = record.coordinator.environment.now()
        return record.isValid(at: now) && parts.allSatisfy { $0.record.isValid(at: now) }
    }

    /// How long the lease stays valid if it is not extended; zero if it has ended.
    public var remainingValidity: Duration {
        let now = record.coordinator.environment.now()
        guard isValid else { return .zero }
        return max(earliest(\.validUntil) - now, .zero).duration
    }

    /// The time at which the lease ends unless it is extended.
    ///
    /// Read it again instead of storing it: extensions move it later, and while the system slews its clock, a distant
    /// instant can arrive late by up to a twelfth of the distance.
    public var validUntil: ContinuousClock.Instant { continuousClockInstant(of: \.validUntil) }

    /// The time by which you must have stopped the work: ``validUntil`` minus the safety margin. Extensions move it
    /// later.
    public var mustStopBy: ContinuousClock.Instant { continuousClockInstant(of: \.stopAt) }

    /// Reads a deadline, such as the end of validity, from each lock of this lease, and returns the earliest.
    private func earliest(_ deadline: (LeaseRecord) -> Instant) -> Instant {
        parts.reduce(deadline(record)) { min($0, deadline($1.record)) }
    }

    /// Reads a deadline from each lock of this lease, and returns the earliest as an instant of `ContinuousClock`
    /// instead of the client's own clock.
    private func continuousClockInstant(of deadline: (LeaseRecord) -> Instant) -> ContinuousClock.Instant {
        // Read first, so that a delay between the two clock readings makes the result early and never late.
        let reference = ContinuousClock.now
        let timeLeft = earliest(deadline) - record.coordinator.environment.now()
        return reference.advanced(by: timeLeft.duration)
    }

    /// A number that is larger for every new holder of this lock, with which storage can reject writes of earlier
    /// holders.
    ///
    /// Send it with every write to the protected storage. The storage must reject a token that is smaller than the
    /// largest it has seen: <doc:Fencing> shows how, and <doc:Guarantees> says under which assumptions tokens rise.
    ///
    /// Extensions do not change the token. It is 0 if fencing is off, or if the lock was acquired in
    /// ``LockMode/shared`` mode.
    public var fencingToken: UInt64 { record.fence }

    /// Waits until the holder must stop its work, and returns the reason.
    ///
    /// The call returns at ``mustStopBy`` at the latest, even without a network. The lease is never extended after
    /// that.
    ///
    /// - Returns: The reason for the loss, or nil if the lease was released or the waiting task was cancelled.
    public func waitForLoss() async -> LeaseLoss? {
        parts.isEmpty ? await record.waitForLoss() : await waitForLossOfAnyPart()
    }
}

// MARK: - Extending

extension Lease {
    /// Extends the lease, so that the nodes keep the lock for `ttl` from now.
    ///
    /// The call sends one request for each resource to all nodes, and waits for at most
    /// ``RedlockConfiguration/attemptTimeout``. If another extension is under way, the call first waits for that one.
    ///
    /// **Guaranteed:** the lease never gets shorter. After any error but `lost`, it is still valid until its previous
    /// end.
    ///
    /// - Parameter ttl: 10 ms to `maxTTL`. The default is the ttl with which the lock was acquired. If
    ///   ``RedlockConfiguration/usesScripts`` is off, that original ttl is always used, and a longer one is an error.
    /// - Throws: ``RedlockError`` with one of these codes:
    ///   - `lost` if the lease has ended or was taken away, or if its holder was already told to stop.
    ///   - `contended` if some nodes store another client's value. Worth retrying at once.
    ///   - `unreachable` if too few nodes confirmed the extension. Worth retrying at once.
    ///   - `invalidConfiguration` if `ttl` cannot be used.
    ///   - `shutDown` if the client was shut down.
    public func extend(to ttl: Duration? = nil) async throws(RedlockError) {
        var newTTL = record.ttl
        if let ttl { newTTL = try record.coordinator.configuration.ttl(ttl, extending: record.ttl) }
        guard parts.isEmpty else { return try await extendParts(to: newTTL) }
        try await requestChange(.extensionRequested(ttl: newTTL))
    }

    /// Submits an extension, or a raise of the fencing token, to the coordinator and waits for the result.
    func requestChange(_ change: LeaseEvent) async throws(RedlockError) {
        let result = await record.coordinator.submitAndAwaitAnswer { .change(record, change, $0) }
        try result.get()
    }

    /// Converts an exclusive lock into a shared one, without releasing it in between.
    ///
    /// Stop changing the protected resource before you call this, because other clients may read it at any moment from
    /// then on. The lease stays valid throughout, and is extended by the ttl with which it was acquired. A shared lock
    /// cannot be upgraded: release it and acquire it again.
    ///
    /// - Throws: `invalidConfiguration` if ``RedlockConfiguration/usesScripts`` is off, in which case the lock stays
    ///   exclusive; and the errors of ``extend(to:)``. After those, the lease counts as shared, but other clients may
    ///   have to wait until its next successful extension.
    public func downgrade() async throws(RedlockError) {
        try record.coordinator.configuration.requireScripts(for: "a shared lock", otherwise: "keep the lock alone")
        record.share()
        for part in parts { part.record.share() }
        try await extend()
    }
}

// MARK: - Releasing

extension Lease {
    var runtime: ClientRuntime { acquirer.runtime }
    /// The record of each lock of the lease.
    var records: [LeaseRecord] { parts.isEmpty ? [record] : parts.map(\.record) }

    /// Releases the lock.
    ///
    /// The call returns when a quorum of the nodes has confirmed, and after ``RedlockConfiguration/attemptTimeout`` at
    /// the latest. The release continues in the background for the remaining nodes, even if the calling task is
    /// cancelled. Release a lost lease too: that deletes the keys that it still has, so the next holder need not wait
    /// for them to expire. A second release does nothing.
    ///
    /// More than 64 locks are released only as fast as the nodes answer, so that other leases can be extended meanwhile.
    public func release() async { await release(isUnused: false) }

    /// Releases a lock that was acquired but never used. The lock is freed at once, even if
    /// ``LeaseOptions/atLeast`` sets a minimum time to keep it.
    package func releaseUnused() async { await release(isUnused: true) }

    /// Releases a lease on one resource that was acquired but never used, without waiting for the nodes to confirm.
    func releaseUnusedInBackground() {
        record.coordinator.submit(.release(record, isUnused: true, nil))
        endHoldSpan()
    }

    /// Releases the lock, and returns once the release is written to the connections, without waiting for confirmation.
    /// The process can then exit without leaving the lock behind.
    package func releaseWithoutConfirmation() async {
        var coordinators: [QuorumCoordinator] = []
        for record in records {
            record.coordinator.submit(.release(record, isUnused: false, nil))
            if !coordinators.contains(where: { $0 === record.coordinator }) { coordinators.append(record.coordinator) }
        }
        for coordinator in coordinators {
            await coordinator.submitAndAwaitAnswer { .whenWritten(isPaced: record.isPaced, $0) }
        }
        endHoldSpan()
    }

    private func release(isUnused: Bool) async {
        if parts.isEmpty {
            await record.coordinator.submitAndAwaitAnswer { (call: SuspendedCall<Void>) in .release(record, isUnused: isUnused, call) }
        } else {
            await withTaskGroup { group in
                for part in parts { group.addTask { await part.release(isUnused: isUnused) } }
            }
        }
        // The span ends last, because until here the coordinator may still report a loss that the span should record.
        endHoldSpan()
    }
}

extension Lease: CustomStringConvertible {
    /// The locked resources and the remaining validity, such as `Lease(orders/42, 2500 ms left)`.
    public var description: String {
        "Lease(\(resources.joined(separator: ", ")), \(remainingValidity.milliseconds) ms left)"
    }
}
