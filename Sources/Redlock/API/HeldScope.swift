import RedlockCore
import Synchronization

#if Services || Tracing
import Tracing
#endif

/// One running body of `withLock` and its lease, kept in a task-local value so that nested calls can find it.
///
/// Each scope links to the scope that was open when it was created, so a call can walk outwards through all locks that
/// its task tree holds. Reentrant calls use that to share a lease, and other calls to detect that they would wait for
/// themselves. Reentrant bodies are only counted in the process, and send nothing to the nodes
/// (LockTypes.md#a-lock-inside-itself).
///
/// Unstructured tasks inherit the task-local value too, and may outlive the body. So a scope is *closed* when its body
/// ends, and every lookup skips closed scopes.
final class HeldScope: Sendable {
    let lease: Lease
    /// Whether this body's call acquired the lock, as opposed to reusing the lease of an enclosing call.
    let isOutermost: Bool
    /// Whether the call of the last body returns only after a quorum has confirmed the release.
    let waitsForRelease: Bool
    private let outerStorage: Mutex<HeldScope?>
    private let isOpenStorage = Atomic(true)
    /// The task that called `withLock`.
    private let callerTaskID = HeldScope.currentTaskID
    /// The task in which the body runs; 0 until the body begins.
    private let bodyTaskID = Atomic(0)

    init(_ lease: Lease, isOutermost: Bool = true, waitsForRelease: Bool) {
        self.lease = lease
        self.isOutermost = isOutermost
        self.waitsForRelease = waitsForRelease
        let enclosing = Self.open
        outerStorage = Mutex(enclosing)
        // Reading `outer` unlinks closed scopes. So a chain of tasks in which each starts the next one retains at most
        // two scopes at a time.
        _ = enclosing?.outer
    }

    // MARK: Finding enclosing scopes

    /// The innermost scope of the current task tree, which may be closed.
    @TaskLocal static var current: HeldScope?

    /// The innermost scope of the current task tree whose body has not ended.
    static var open: HeldScope? { current.flatMap { $0.isOpen ? $0 : $0.outer } }

    /// The innermost open scope whose lease covers `key`. A coordinator belongs to one client, so it distinguishes
    /// equal keys of two clients.
    static func holding(_ key: LockKey, in coordinator: QuorumCoordinator) -> HeldScope? {
        var scope = open
        while let candidate = scope, !candidate.lease.covers(key, in: coordinator) { scope = candidate.outer }
        return scope
    }

    /// The nearest open scope around this one. Reading it unlinks the closed scopes in between, because work that keeps
    /// starting more work would otherwise retain all of their leases.
    private var outer: HeldScope? {
        outerStorage.withLock { outer in
            while let closed = outer, !closed.isOpen { outer = closed.outer }
            return outer
        }
    }

    private var isOpen: Bool { isOpenStorage.load(ordering: .acquiring) }

    /// Whether this scope's body is certainly waiting for the current call, because every call in between was made by
    /// the task of the body around it.
    ///
    /// If another task is in between, the answer is false: the body may wait for that task, or the task may outlive it.
    var isSurelyWaiting: Bool {
        var taskID = Self.currentTaskID
        var scope = Self.open
        while let inner = scope, inner.bodyTaskID.load(ordering: .acquiring) == taskID {
            if inner === self { return true }
            taskID = inner.callerTaskID
            scope = inner.outer
        }
        return false
    }

    /// A number that distinguishes the current task from all other running tasks.
    private static var currentTaskID: Int { withUnsafeCurrentTask { $0?.hashValue ?? 0 } }

    // MARK: Running bodies

    /// Creates the scope for a reentrant body under the same lease. Returns nil if the lease's last body has ended.
    func makeNestedScope() -> HeldScope? {
        let isStillHeld = lease.runningBodies.withLock { count in
            guard count > 0 else { return false }
            count += 1
            return true
        }
        return isStillHeld ? HeldScope(lease, isOutermost: false, waitsForRelease: waitsForRelease) : nil
    }

    /// Runs `body` with this scope as the current one. The outermost body also runs inside the lease's tracing span.
    func run<Result>(_ body: () async throws -> Result) async rethrows -> Result {
        bodyTaskID.store(Self.currentTaskID, ordering: .releasing)
        #if Services || Tracing
        if isOutermost, let context = lease.record.journal?.holdSpan.withLock({ $0?.context }) {
            return try await ServiceContext.$current.withValue(context) {
                try await Self.$current.withValue(self) { try await body() }
            }
        }
        #endif
        return try await Self.$current.withValue(self) { try await body() }
    }

    /// Marks the body as ended. Returns true if it was the lease's last body, whose caller must release the lock.
    func close() -> Bool {
        isOpenStorage.store(false, ordering: .releasing)
        return lease.runningBodies.withLock { count in
            count -= 1
            return count == 0
        }
    }
}
