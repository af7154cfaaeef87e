import NIOCore
import RedlockCore
import Synchronization

/// Calls the user's closure for a node's credentials before each connection. Confined to the node's event loop.
///
/// The closure may be slow, throw, hang or block its thread. So it runs on threads for user code, and is cancelled at
/// its timeout. Cancellation cannot force it to end, so no second call begins before the first has returned: a closure
/// that hangs costs one task. Credentials that arrive too late for one connection serve the next, if that follows soon.
final class CredentialsProvider: @unchecked Sendable {
    /// Called on the event loop: with nil if `latest` can be used, and otherwise with the reason why not.
    typealias Completion = (NodeFault?) -> Void

    /// How long credentials that arrived after their timeout are kept for the next connection.
    private static let lateCredentialsLifetime = TimeAmount.seconds(10)

    /// The credentials that the user's closure returned last.
    private(set) var latest: NodeEndpoint.Credentials?
    /// Until this deadline, one connection may use `latest` without a new call, because it arrived late and is unused.
    private var isFreshUntil = NIODeadline.distantPast

    private let provider: @Sendable () async throws -> NodeEndpoint.Credentials
    private let eventLoop: any EventLoop
    private let executor: ClosureExecutor
    private let runUserCode: @Sendable (@escaping @Sendable () -> Void) -> Void
    /// The task that runs the user's closure; nil while no call is under way.
    private var call: Task<Void, Never>?
    /// The completion that awaits `call`; nil once it has timed out.
    private var completion: Completion?
    private var timeoutTimer: Scheduled<Void>?
    /// Atomic because `call` reads it off the event loop, which may have shut down by the time the closure returns.
    private let isClosed = Atomic(false)

    init(
        _ provider: @escaping @Sendable () async throws -> NodeEndpoint.Credentials, on eventLoop: any EventLoop,
        runUserCode: @escaping @Sendable (@escaping @Sendable () -> Void) -> Void
    ) {
        self.provider = provider
        self.eventLoop = eventLoop
        self.executor = ClosureExecutor(run: runUserCode)
        self.runUserCode = runUserCode
    }

    /// Updates `latest` for a new connection, and calls `completion` within `timeout`.
    func refresh(within timeout: Nanoseconds, then completion: @escaping Completion) {
        if eventLoop.now < isFreshUntil {
            isFreshUntil = .distantPast
            completion(nil)
            return
        }
        guard call == nil else {
            // An earlier call still hangs. The previous credentials, if there are any, may still be valid.
            completion(latest == nil ? Self.fault("has not ended since it was asked for an earlier connection") : nil)
            return
        }
        self.completion = completion
        timeoutTimer = eventLoop.scheduleTask(in: .nanoseconds(timeout.count)) {
            self.cancelCall()
            self.complete(with: Self.fault("did not answer within \(timeout)"))
        }
        call = Task.detached(executorPreference: executor) {
            let result = await self.callProvider()
            guard !self.isClosed.load(ordering: .acquiring) else { return }
            self.eventLoop.execute { self.callDidEnd(with: result) }
        }
    }

    /// Calls the user's closure, off the event loop. Only the type of a thrown error leaves this function, because the
    /// error may contain a secret, and its `deinit` is user code.
    private func callProvider() async -> Result<NodeEndpoint.Credentials, NodeFault> {
        do {
            return .success(try await provider())
        } catch {
            return .failure(Self.fault("threw \(type(of: error)); log the reason there"))
        }
    }

    private func callDidEnd(with result: Result<NodeEndpoint.Credentials, NodeFault>) {
        call = nil
        timeoutTimer?.cancel()
        switch result {
        case .success(let credentials):
            let isLate = completion == nil
            latest = credentials
            isFreshUntil = isLate ? eventLoop.now + Self.lateCredentialsLifetime : .distantPast
            complete(with: nil)
        case .failure(let fault):
            complete(with: fault)
        }
    }

    private func complete(with fault: NodeFault?) {
        let waiting = completion.take()
        waiting?(fault)
    }

    /// Cancels the call that is under way, if any. Its completion is never called.
    func close() {
        isClosed.store(true, ordering: .releasing)
        completion = nil
        timeoutTimer?.cancel()
        cancelCall()
    }

    /// Cancels the task off the event loop, because its cancellation handlers are user code, too.
    private func cancelCall() {
        if let call { runUserCode { call.cancel() } }
    }

    private static func fault(_ problem: String) -> NodeFault {
        NodeFault(.denied, "cannot be logged in to: the credentials provider \(problem)")
    }
}
