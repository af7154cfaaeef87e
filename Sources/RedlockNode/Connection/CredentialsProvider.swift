import NIOCore
import RedlockCore
import Synchronization

/// Calls the user's closure for a node's credentials before each connection. Confined to the node's event loop.
///
/// The closure may be slow, throw, hang or block its thread. So it runs on threads for user code, and is cancelled at
/// its timeout. Cancellation cannot force it to end, so no second call begins before the first has returned: a closure
/// that hangs costs one task. Credentials that arrive too late for one connection serve the next, if that follows soon.
final class CredentialsProvider: @unchecked Sendable {
    /// Receives the outcome of a request for credentials, on the event loop: nil if the credentials in `latest` can
    /// be used, and otherwise the reason why not.
    typealias Completion = (NodeFault?) -> Void

    /// How long credentials that arrived after their timeout are kept for the next connection.
    private static let lateCredentialsLifetime = TimeAmount.seconds(10)

    /// The credentials that the user's closure returned last.
    private(set) var latest: NodeEndpoint.Credentials?
    /// Until this deadline, one connection may use the credentials in `latest` without calling the user's closure
    /// again, because they arrived after their timeout and are still unused.
    private var isFreshUntil = NIODeadline.distantPast

    private let provider: @Sendable () async throws -> NodeEndpoint.Credentials
    private let eventLoop: any EventLoop
    private let executor: ClosureExecutor
    private let runUserCode: @Sendable (@escaping @Sendable () -> Void) -> Void
    /// The task that runs the user's closure; nil while no call is under way.
    private var call: Task<Void, Never>?
    /// The handler that waits for the user's closure to return credentials; nil once the call has timed out.
    private var completion: Completion?
    private var timeoutTimer: Scheduled<Void>?
    /// Whether the credentials provider was closed. It is atomic because the task that runs the user's closure
    /// reads it off the event loop, which may have shut down by the time the closure returns.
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

    /// Fetches the credentials for a new connection into `latest`, and calls `completion` within `timeout`.
    func refresh(within timeout: Nanoseconds, then completion: @escaping Completion) {
        eventLoop.assertInEventLoop()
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
        eventLoop.assertInEventLoop()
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

    /// Cancels the running call of the user's credentials closure, if any. Its completion handler is never called.
    func close() {
        eventLoop.assertInEventLoop()
        isClosed.store(true, ordering: .releasing)
        completion = nil
        timeoutTimer?.cancel()
        cancelCall()
    }

    /// Cancels the task that runs the user's credentials closure. This happens off the event loop, because the
    /// task's cancellation handlers are user code, too.
    private func cancelCall() {
        if let call { runUserCode { call.cancel() } }
    }

    private static func fault(_ problem: String) -> NodeFault {
        NodeFault(.denied, "cannot be logged in to: the credentials provider \(problem)")
    }
}
