import RedlockCore
import RedlockNode
import Synchronization

#if Services || Tracing
import Tracing
#endif

/// One running body of `withLock` and its lease, kept in a task-local value so that nested calls can find it.
///
/// Each scope links to the scope that was open when it was created, so a call can walk outwards through all locks that
/// its task tree holds. Reentrant calls use that to share a lease, and other calls to detect that they would wait for
/// themselves. Reentrant bodies are only counted in the process, and send nothing to the nodes
/// (LockTypes.md#reentrant-locks).
///
/// Unstructured tasks inherit the task-local value too, and may outlive the body. So a scope is *closed* when its body
/// ends, and every lookup skips closed scopes.
final class HeldScope: Sendable {
    let lease: Lease
    /// Whether this scope's call acquired the lock itself, instead of reusing an enclosing scope's lease.
    let isOutermost: Bool
    /// The options of the call that acquired the lease.
    let options: LeaseOptions
    let openedAt: Instant
    private let outerStorage: Mutex<HeldScope?>
    private let isOpenStorage = Atomic(true)
    /// The task that called `withLock`; 0 if no other body encloses that call, because nothing is compared with it then.
    private let callerTaskID: Int
    /// The task in which the body runs; 0 until the body begins.
    private let bodyTaskID = Atomic(0)

    init(_ lease: Lease, isOutermost: Bool = true, options: LeaseOptions) {
        self.lease = lease
        self.isOutermost = isOutermost
        self.options = options
        openedAt = lease.record.coordinator.environment.now()
        let enclosing = Self.open
        outerStorage = Mutex(enclosing)
        callerTaskID = enclosing == nil ? 0 : Self.currentTaskID
        // Reading `outer` unlinks closed scopes. So a chain of tasks in which each starts the next one retains at most
        // two scopes at a time.
        _ = enclosing?.outer
    }

    // MARK: Finding enclosing scopes

    /// The innermost scope around the current task, which may be closed.
    @TaskLocal static var current: HeldScope?

    /// The innermost open scope around the current task.
    static var open: HeldScope? { current.flatMap { $0.isOpen ? $0 : $0.outer } }

    /// The innermost open scope whose lease includes the lock `key`. Each coordinator belongs to one client, so
    /// `coordinator` tells apart equal keys of two clients. It is evaluated only inside a body, which spares most calls
    /// a reference count that all threads share.
    static func holding(_ key: LockKey, in coordinator: @autoclosure () -> QuorumCoordinator) -> HeldScope? {
        var scope = open
        while let candidate = scope, !candidate.lease.covers(key, in: coordinator()) { scope = candidate.outer }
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

    /// Whether this `withLock` body is certainly waiting for the current call to return. That is so if the call,
    /// and every nested `withLock` in between, was made directly by the task of the body around it.
    ///
    /// If another task is in between, the answer is false: the body may wait for that task, or the task may outlive
    /// it.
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

    /// Opens one more scope under the same lease, for a reentrant call. Returns nil if all scopes of the lease are
    /// closed.
    func makeNestedScope() -> HeldScope? {
        let isStillHeld = lease.runningBodies.withLock { count in
            guard count > 0 else { return false }
            count += 1
            return true
        }
        return isStillHeld ? HeldScope(lease, isOutermost: false, options: options) : nil
    }

    /// Records that the body runs in the current task.
    func bodyWillBegin() { bodyTaskID.store(Self.currentTaskID, ordering: .releasing) }

    /// Runs `body` in the current task with this scope in a task-local value, so that nested calls can find its lease.
    func run<Result>(_ body: () async throws -> Result) async rethrows -> Result {
        bodyWillBegin()
        #if Services || Tracing
        if let context = spanContext {
            return try await ServiceContext.$current.withValue(context) {
                try await Self.$current.withValue(self) { try await body() }
            }
        }
        #endif
        return try await Self.$current.withValue(self) { try await body() }
    }

    /// Calls `makeTask` with the task-local values of `run`, which the new task inherits. That costs less than binding
    /// them in the task. The task must call `bodyWillBegin`.
    func start<Value>(_ makeTask: () -> Task<Value, any Error>) -> Task<Value, any Error> {
        #if Services || Tracing
        if let context = spanContext {
            return ServiceContext.$current.withValue(context) { Self.$current.withValue(self, operation: makeTask) }
        }
        #endif
        return Self.$current.withValue(self, operation: makeTask)
    }

    #if Services || Tracing
    /// The context of the lease's tracing span, in which the outermost body runs; nil for others, and without tracing.
    private var spanContext: ServiceContext? { isOutermost ? lease.record.journal?.holdSpan.withLock { $0?.context } : nil }
    #endif

    /// Closes this scope. Returns true if it was the lease's last open one, so that the caller must release the lock.
    func close() -> Bool {
        isOpenStorage.store(false, ordering: .releasing)
        return lease.runningBodies.withLock { count in
            count -= 1
            return count == 0
        }
    }
}
