import RedlockCore
import Synchronization

#if Services || Tracing
import Tracing
#endif

/// The body of a running `withLock`, for nested calls in the same task tree.
///
/// Nested bodies are counted in the process, and send no messages (Family.md#a-lock-inside-itself). Unstructured tasks inherit the scope too, and may
/// outlive the body. For them, the scope is closed.
final class HeldScope: Sendable {
    let lease: Lease
    /// Whether this body took the lock, and did not find it taken by one around it.
    let isOutermost: Bool
    /// Whether the last body ends only when the nodes have confirmed the release.
    let waitsForRelease: Bool
    private let outerBox: Mutex<HeldScope?>
    private let isOpenBox = Atomic(true)
    /// The task that called `withLock`, and the one in which its body runs.
    private let caller = HeldScope.task
    private let bodyTask = Atomic(0)

    /// The innermost scope of the present task tree.
    @TaskLocal static var current: HeldScope?

    /// The innermost scope whose body has not ended.
    static var open: HeldScope? { current.flatMap { $0.isOpen ? $0 : $0.outer } }

    /// The next scope around this one whose body has not ended. The others are forgotten, because work that begins more work would keep all
    /// their leases in memory.
    private var outer: HeldScope? {
        outerBox.withLock { outer in
            while let closed = outer, !closed.isOpen { outer = closed.outer }
            return outer
        }
    }

    /// The innermost scope that holds this lock, and whose body has not ended. A lane belongs to one client, so it tells apart the locks of two
    /// clients.
    static func holding(_ key: LockKey, in coordinator: QuorumCoordinator) -> HeldScope? {
        var scope = open
        while let candidate = scope, !candidate.lease.covers(key, in: coordinator) { scope = candidate.outer }
        return scope
    }

    /// Whether this body surely waits for the present call, because each call in between was made by the task of the body around it.
    ///
    /// Other tasks may outlive the body, or the body may wait for them. Nobody can tell.
    var isSurelyWaiting: Bool {
        var (task, scope) = (Self.task, Self.open)
        while let inner = scope, inner.bodyTask.load(ordering: .acquiring) == task {
            if inner === self { return true }
            (task, scope) = (inner.caller, inner.outer)
        }
        return false
    }

    /// Tells the present task from all others that run.
    private static var task: Int { withUnsafeCurrentTask { $0?.hashValue ?? 0 } }

    init(_ lease: Lease, isOutermost: Bool = true, waitsForRelease: Bool) {
        (self.lease, self.isOutermost, self.waitsForRelease) = (lease, isOutermost, waitsForRelease)
        let around = Self.open
        outerBox = Mutex(around)
        // A chain of tasks in which each begins the next one has at most two open scopes at a time.
        _ = around?.outer
    }

    /// The scope of one more body under the same lease; nil if the last one has ended.
    func nested() -> HeldScope? {
        let isHeld = lease.bodies.withLock { count in
            if count > 0 { count += 1 }
            return count > 0
        }
        return isHeld ? HeldScope(lease, isOutermost: false, waitsForRelease: waitsForRelease) : nil
    }

    /// Runs the body inside this scope. The outermost one also runs inside the span of the lease.
    func run<Result>(_ body: () async throws -> Result) async rethrows -> Result {
        bodyTask.store(Self.task, ordering: .releasing)
        #if Services || Tracing
        if isOutermost, let context = lease.record.journal?.span.withLock({ $0?.context }) {
            return try await ServiceContext.$current.withValue(context) {
                try await Self.$current.withValue(self) { try await body() }
            }
        }
        #endif
        return try await Self.$current.withValue(self) { try await body() }
    }

    private var isOpen: Bool { isOpenBox.load(ordering: .acquiring) }

    /// The body has ended. Returns true for the last one, which must release the lock.
    func leave() -> Bool {
        isOpenBox.store(false, ordering: .releasing)
        return lease.bodies.withLock { count in
            count -= 1
            return count == 0
        }
    }
}
