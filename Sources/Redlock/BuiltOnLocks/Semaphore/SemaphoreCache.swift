import Synchronization

/// The semaphores of one client that are in use, held weakly, so that calls share one `PermitQueue` even if each of them
/// calls `Redlock.semaphore(_:permits:)` again.
final class SemaphoreCache: Sendable {
    private struct ID: Hashable {
        /// The name's bytes. Two spellings of "é" are equal strings, but different keys on the nodes.
        private let name: [UInt8]
        private let permits: Int

        init(name: String, permits: Int) {
            self.name = Array(name.utf8)
            self.permits = permits
        }
    }

    private struct Entry {
        weak var semaphore: RedlockSemaphore?
    }

    private let entries = Mutex<[ID: Entry]>([:])

    /// Returns the semaphore that is in use with this name and number of permits, or a new one.
    func semaphore(_ name: String, permits: Int, acquirer: LockAcquirer) -> RedlockSemaphore {
        let id = ID(name: name, permits: permits)
        return entries.withLock { entries in
            if let semaphore = entries[id]?.semaphore { return semaphore }
            let semaphore = RedlockSemaphore(name, permits: permits, acquirer: acquirer, cache: self)
            entries[id] = Entry(semaphore: semaphore)
            return semaphore
        }
    }

    /// Removes a deinitialized semaphore.
    ///
    /// A successor may have replaced the entry already. Removing that one is safe: later calls merely get a separate
    /// `PermitQueue`.
    func forget(_ name: String, permits: Int) { entries.withLock { $0[ID(name: name, permits: permits)] = nil } }

    /// Ends the calls that wait for a permit, because the client shuts down.
    func closeQueues() {
        let semaphores = entries.withLock { $0.values.compactMap(\.semaphore) }
        for semaphore in semaphores { semaphore.queue.close() }
    }
}
