import Dispatch

/// A serial queue for blocking work, which keeps waits for processes off the threads of Swift's concurrency pool.
///
/// Cancelling the waiting task does not stop the work, because a half-finished stop would leave a process behind.
package final class BlockingQueue: Sendable {
    private let queue = DispatchQueue(label: "redlock.servers")

    package init() {}

    /// Runs `work` after all work that was submitted earlier, and returns its result.
    package func run<Value: Sendable, Failure: Error>(
        _ work: @escaping @Sendable () throws(Failure) -> Value
    ) async throws(Failure) -> Value {
        try await withCheckedContinuation { (continuation: CheckedContinuation<Result<Value, Failure>, Never>) in
            queue.async { continuation.resume(returning: Result { () throws(Failure) in try work() }) }
        }.get()
    }
}
