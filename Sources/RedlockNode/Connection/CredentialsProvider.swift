import NIOCore
import RedlockCore
import Synchronization

/// Asks code of the user for a node's credentials, before each connection. An answer that comes too late for one is used for the next, if that
/// follows soon.
///
/// That code may be slow, fail, hang or block its thread. So it runs on threads of its own, and is cancelled when its time is over. Nobody
/// can end it by force. So no second call begins before the first has ended, and a provider that hangs costs one task.
///
/// All state belongs to the event loop.
final class CredentialsProvider: @unchecked Sendable {
    /// Called on the event loop, with the reason if there are no credentials.
    typealias Answer = (NodeFault?) -> Void

    /// The provider's last answer.
    private(set) var latest: NodeEndpoint.Credentials?
    /// It came after its attempt had ended, so the next one may use it until then.
    private var isFreshUntil = NIODeadline.distantPast

    private let provider: @Sendable () async throws -> NodeEndpoint.Credentials
    private let eventLoop: any EventLoop
    private let executor: ClosureExecutor
    private let runUserCode: @Sendable (@escaping @Sendable () -> Void) -> Void
    private var call: Task<Void, Never>?
    private var waiting: Answer?
    private var limit: Scheduled<Void>?
    /// Read by the call, because the event loop may have ended before it.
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

    func ask(within time: Nanoseconds, then answer: @escaping Answer) {
        guard eventLoop.now >= isFreshUntil else {
            isFreshUntil = .distantPast
            return answer(nil)
        }
        // Those from the last time may do.
        guard call == nil else {
            return answer(latest == nil ? Self.fault("has not ended since it was asked for an earlier connection") : nil)
        }
        waiting = answer
        limit = eventLoop.scheduleTask(in: .nanoseconds(time.count)) {
            self.cancel()
            self.finishWaiting(Self.fault("did not answer within \(time)"))
        }
        call = Task.detached(executorPreference: executor) {
            let result = await self.callProvider()
            guard !self.isClosed.load(ordering: .acquiring) else { return }
            self.eventLoop.execute { self.end(with: result) }
        }
    }

    /// Runs off the event loop. The provider's error stays here, because it may contain a secret, and its `deinit` is user code.
    private func callProvider() async -> Result<NodeEndpoint.Credentials, NodeFault> {
        do {
            return .success(try await provider())
        } catch {
            return .failure(Self.fault("threw \(type(of: error)); log the reason there"))
        }
    }

    private func end(with result: Result<NodeEndpoint.Credentials, NodeFault>) {
        call = nil
        limit?.cancel()
        switch result {
        case .success(let credentials):
            (latest, isFreshUntil) = (credentials, waiting == nil ? eventLoop.now + .seconds(10) : .distantPast)
            finishWaiting(nil)
        case .failure(let fault): finishWaiting(fault)
        }
    }

    private func finishWaiting(_ fault: NodeFault?) {
        let answer = waiting
        waiting = nil
        answer?(fault)
    }

    func close() {
        isClosed.store(true, ordering: .releasing)
        waiting = nil
        limit?.cancel()
        cancel()
    }

    /// The handlers for cancellation are code of the user, too.
    private func cancel() {
        if let call { runUserCode { call.cancel() } }
    }

    private static func fault(_ problem: String) -> NodeFault {
        NodeFault(.denied, "cannot be logged in to: the credentials provider \(problem)")
    }
}
