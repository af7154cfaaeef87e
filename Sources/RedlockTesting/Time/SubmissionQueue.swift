import Dispatch
import NIOCore
import Synchronization

/// A thread-safe queue of closures that other threads submit to the thread of a test in virtual time.
final class SubmissionQueue: Sendable {
    /// The pending closures. Nil once the test has ended; later submissions are dropped.
    private let pending = Mutex<[Submission]?>([])
    private let signal = DispatchSemaphore(value: 0)

    /// A submitted closure. It runs only on the test's thread, hence `@unchecked Sendable`.
    struct Submission: @unchecked Sendable { let body: () -> Void }

    @Sendable func add(_ body: @escaping () -> Void) {
        let submission = Submission(body: body)
        pending.withLock { $0?.append(submission) }
        signal.signal()
    }

    /// Removes and returns all pending closures, oldest first.
    func take() -> [Submission] {
        pending.withLock { pending in
            guard let all = pending, !all.isEmpty else { return [] }
            pending = []
            return all
        }
    }

    /// Blocks the calling thread until a closure is submitted, or for `span` at most. May return early.
    func wait(for span: TimeAmount) { _ = signal.wait(timeout: .now() + .nanoseconds(Int(span.nanoseconds))) }

    func close() { pending.withLock { $0 = nil } }
}
