import Synchronization

/// The body of a job while it runs, kept in a task-local value so that a graceful shutdown spares the waits inside it.
///
/// A body that returns has completed, and nobody repeats it. Suppose that it takes a permit for each invoice, and skips those
/// that fail. If a shutdown ended these waits, the body would skip all remaining invoices, and still count as completed.
///
/// An unstructured task inherits the value too, and may outlive the body. The shutdown then ends its wait when the body ends.
final class RunningJob: Sendable {
    typealias Handler = @Sendable () -> Void

    private struct State {
        var isOver = false
        var nextID = 0
        /// The waits under way. Each has a handler that ends it, from the start of the shutdown on.
        var waits: [Int: Handler?] = [:]
    }

    @TaskLocal private static var innermost: RunningJob?

    private let state = Mutex(State())

    /// The job whose body the calling task belongs to; nil if there is none, or that body has ended.
    static var current: RunningJob? {
        guard let job = innermost, !job.state.withLock({ $0.isOver }) else { return nil }
        return job
    }

    /// Runs the body of a job.
    static func run(_ body: () async throws -> Void) async rethrows {
        let job = RunningJob()
        defer { job.end() }
        try await $innermost.withValue(job) { try await body() }
    }

    func addWait() -> Int {
        state.withLock { state in
            state.nextID += 1
            state.waits.updateValue(nil, forKey: state.nextID)
            return state.nextID
        }
    }

    func removeWait(_ id: Int) { state.withLock { _ = $0.waits.removeValue(forKey: id) } }

    /// Calls `handler` when the body ends, or now if it has ended, unless the wait is removed first.
    func endWait(_ id: Int, afterRunWith handler: @escaping Handler) {
        state.withLock { state in
            guard state.waits.keys.contains(id) else { return }
            if state.isOver { handler() } else { state.waits.updateValue(handler, forKey: id) }
        }
    }

    /// The handlers run under the mutex, so that none runs after `removeWait`, when its call may have returned a lease.
    private func end() {
        state.withLock { state in
            state.isOver = true
            for id in state.waits.keys.sorted() { state.waits[id]??() }
        }
    }
}
