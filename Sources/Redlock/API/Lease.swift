import RedlockCore
import RedlockNode
import Synchronization

extension Redlock {
    /// A lock that you hold for a limited time.
    ///
    /// **Guaranteed:** while ``isValid`` is true, no other client holds the lock. <doc:Guarantees> says what that needs.
    /// **Not guaranteed:** that a write arrives while the lease is valid, because a process can be paused between the check and the write.
    /// Only storage that checks the ``fencingToken`` is safe against that.
    ///
    /// Release it with ``release()``. A lease that is dropped is released in the background, and a warning is logged. It is safe to use
    /// from several tasks.
    public final class Lease: Sendable {
        let record: LeaseRecord
        /// Kept as long as the lease, because it extends and releases it.
        let client: Redlock
        /// One lease for each resource, if it was taken for several. The first one has the same record.
        let parts: [Lease]
        /// How many bodies run under it, if it was taken for one.
        let bodies = Mutex(1)

        init(_ record: LeaseRecord, of client: Redlock, parts: [Lease] = []) {
            (self.record, self.client) = (record, client)
            self.parts = parts
        }

        deinit {
            endSpan()
            // Each part looks after itself.
            guard parts.isEmpty else { return }
            switch record.phase {
            case .held, .mustStop: record.coordinator.submit(.drop(record))
            // After a refusal, its work may still be ending, although nobody needs the lease any more. So its keys stay until they expire.
            case .pending, .lost, .released: break
            }
        }
    }
}

extension Lease {
    /// The name of the locked resource, without the key prefix. Of several resources, the first of ``resources``.
    public var resource: String { record.resource }

    /// Whether others may hold the lock too.
    public var mode: LockMode { record.isShared ? .shared : .exclusive }

    /// Whether you hold the lock now. If not, somebody else may hold it, so stop.
    ///
    /// Each call reads a clock that also counts the time when the machine was suspended.
    public var isValid: Bool {
        let now = record.coordinator.environment.now()
        return record.isValid(at: now) && parts.allSatisfy { $0.record.isValid(at: now) }
    }

    /// How long the lease stays valid if it is not extended; zero if it is over.
    public var remainingValidity: Duration {
        let now = record.coordinator.environment.now()
        guard isValid else { return .zero }
        return max(parts.reduce(record.validUntil) { min($0, $1.record.validUntil) } - now, .zero).duration
    }

    /// When the lease ends. Extensions move this later.
    ///
    /// Ask again instead of keeping it. While the system corrects its clock, a time that is far away comes up to a twelfth too late.
    public var validUntil: ContinuousClock.Instant { time(of: \.validUntil) }

    /// When you must have stopped the work: the safety margin before ``validUntil``. Extensions move this later.
    public var mustStopBy: ContinuousClock.Instant { time(of: \.stopAt) }

    /// When the first of the parts has this end.
    private func time(of end: (LeaseRecord) -> Instant) -> ContinuousClock.Instant {
        let reference = ContinuousClock.now  // read first, so that the result is rather early than late
        let first = parts.reduce(end(record)) { min($0, end($1.record)) }
        return reference.advanced(by: (first - record.coordinator.environment.now()).duration)
    }

    /// A number that is larger for every new holder of this lock. Extensions do not change it. It is 0 if fencing is off, or if the lock
    /// was taken in ``LockMode/shared`` mode.
    ///
    /// Send it with every write to the protected storage. The storage must reject a number that is smaller than the largest it has seen:
    /// <doc:Fencing> shows how. <doc:Guarantees> says when the numbers rise.
    public var fencingToken: UInt64 { record.fence }

    /// Waits until you must stop the work, and says why; nil if the lease was released, or the waiting task cancelled.
    ///
    /// This returns at ``mustStopBy`` at the latest, even without a network. The lease is never extended after that.
    public func waitForLoss() async -> LeaseLoss? { parts.isEmpty ? await record.verdict() : await firstLoss() }

    /// Extends the lease to `ttl` from now on.
    ///
    /// It asks all nodes once for each resource, and takes at most ``RedlockConfiguration/attemptTimeout`` for that. If an extension is under
    /// way already, it first waits for its end. **Guaranteed:** the lease never gets shorter. If this throws anything but `lost`, the lease
    /// is valid until its old end, and you can try again.
    ///
    /// - Parameter ttl: 10 ms to `maxTTL`. The default is the ttl of the request that took the lock. It cannot be longer than that if
    ///   ``RedlockConfiguration/usesScripts`` is off.
    /// - Throws: `lost` if the lease is over, was taken away, or its holder was already told to stop; `contended` if some nodes store
    ///   another value, or `unreachable` if too few answered (both worth retrying at once); `invalidConfiguration` for an impossible ttl;
    ///   `shutDown`.
    public func extend(to ttl: Duration? = nil) async throws(RedlockError) {
        let ttl =
            try ttl.map { ttl throws(RedlockError) in try record.coordinator.configuration.ttl(ttl, extending: record.ttl) } ?? record.ttl
        try await change(.extensionRequested(ttl: ttl))
        for part in parts.dropFirst() { try await part.change(.extensionRequested(ttl: ttl)) }
    }

    /// Asks the lane for a longer ttl, or for a larger fencing token.
    func change(_ change: LeaseEvent) async throws(RedlockError) {
        let result = await record.coordinator.answer { .change(record, change, $0) }
        try result.get()
    }

    /// Lets others share the lock, which this client has had alone until now.
    ///
    /// Stop changing the protected resource before you call this, because others may read it at any moment from then on. The lease stays
    /// valid meanwhile, and is extended by the ttl that it was taken with. There is no way back: release the lock and take it again.
    ///
    /// - Throws: the same as ``extend(to:)``. The lease is shared in any case, but if this fails, others may wait until it is extended.
    public func downgrade() async throws(RedlockError) {
        try record.coordinator.configuration.requireScripts(for: "a shared lock", otherwise: "keep the lock alone")
        record.share()
        for part in parts { part.record.share() }
        try await extend()
    }

    /// Releases the lock.
    ///
    /// This returns when a majority of the nodes has confirmed, and after ``RedlockConfiguration/attemptTimeout`` at the latest. The rest
    /// happens in the background, even if the calling task is cancelled. A second call does nothing, and so does a call after the lease was
    /// lost.
    public func release() async { await release(isUnused: false) }

    /// Releases a lock under which nobody has worked. So it does not stay taken, whatever ``LeaseOptions/atLeast`` says.
    package func giveBack() async { await release(isUnused: true) }

    /// Releases a single lock under which nobody has worked, and does not wait for the nodes.
    func giveBackInBackground() {
        record.coordinator.submit(.release(record, isUnused: true, nil))
        endSpan()
    }

    /// Releases the lock, and returns when that is written to the nodes. So nothing stays behind if the process ends now.
    package func writeRelease() async {
        var lanes: [QuorumCoordinator] = []
        for record in parts.isEmpty ? [record] : parts.map(\.record) {
            record.coordinator.submit(.release(record, isUnused: false, nil))
            if !lanes.contains(where: { $0 === record.coordinator }) { lanes.append(record.coordinator) }
        }
        for coordinator in lanes {
            await coordinator.answer { .whenWritten($0) }
        }
        endSpan()
    }

    private func release(isUnused: Bool) async {
        if parts.isEmpty {
            await record.coordinator.answer { (call: SuspendedCall<Void>) in .release(record, isUnused: isUnused, call) }
        } else {
            await withTaskGroup { group in
                for part in parts { group.addTask { await part.release(isUnused: isUnused) } }
            }
        }
        // Not before, because the lane may be about to say that the lease was lost.
        endSpan()
    }
}

extension Lease: CustomStringConvertible {
    /// The resource and the remaining validity.
    public var description: String { "Lease(\(resources.joined(separator: ", ")), \(remainingValidity.milliseconds) ms left)" }
}
