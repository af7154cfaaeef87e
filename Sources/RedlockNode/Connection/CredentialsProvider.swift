import NIOCore
import RedlockCore
import Synchronization

/// Calls the user's closure for a node's credentials before each connection. Confined to the node's event loop.
///
/// The closure may be slow, throw, hang or block its thread, so it runs on threads for user code. If it fails or is late,
/// the connection tries the last credentials, which are often still valid. A late call goes on, and its credentials serve
/// the next connection if that follows soon. Cancellation cannot force a call to end, so no second one begins before the
/// first has returned: a closure that hangs costs one task.
final class CredentialsProvider: @unchecked Sendable {
    /// Receives the outcome of a request for credentials, on the event loop: nil if the credentials in `latest` can
    /// be used, and otherwise the reason why not.
    typealias Completion = (NodeFault?) -> Void

    private struct Problem: Error {
        let text: String

        init(_ predicate: String) { text = "the credentials provider \(predicate)" }
    }

    /// How long credentials that arrived after their timeout are kept for the next connection.
    private static let lateCredentialsLifetime = TimeAmount.seconds(10)
    /// How long a call may go on after its timeout. It is then cancelled, because the next one may not hang.
    private static let overtime = TimeAmount.seconds(10)

    /// The credentials that the user's closure returned last.
    private(set) var latest: NodeEndpoint.Credentials?
    /// Until this deadline, one connection may use the credentials in `latest` without calling the user's closure
    /// again, because they arrived after their timeout and are still unused.
    private var isFreshUntil = NIODeadline.distantPast
    /// What has gone wrong with the user's closure; nil once it has returned credentials.
    private var problem: Problem?
    /// Is told the problem when connections begin to use the last credentials, and again only after a call that was in time.
    var reportFallback: ((String) -> Void)?
    private var isFallbackReported = false

    private let provider: @Sendable () async throws -> NodeEndpoint.Credentials
    private let eventLoop: any EventLoop
    private let executor: ClosureExecutor
    private let runUserCode: @Sendable (@escaping @Sendable () -> Void) -> Void
    /// The task that runs the user's closure; nil while no call is under way.
    private var call: Task<Void, Never>?
    /// The handlers that wait for the user's closure to return credentials; empty once the call has timed out.
    private var completions: [Completion] = []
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

    /// Why there are no current credentials; nil if there are.
    var fault: NodeFault? { problem.map(Self.fault) }

    /// Fetches the credentials for a new connection into `latest`, and calls `completion` within `timeout`.
    func refresh(within timeout: Nanoseconds, then completion: @escaping Completion) {
        eventLoop.assertInEventLoop()
        guard !isClosed.load(ordering: .relaxed) else { return }
        if eventLoop.now < isFreshUntil {
            isFreshUntil = .distantPast
            completion(nil)
            return
        }
        guard completions.isEmpty else { return completions.append(completion) }
        guard call == nil else {
            // An earlier call still hangs. The previous credentials, if there are any, may still be valid.
            completion(latest == nil ? Self.fault(Problem("has not ended since it was asked for an earlier connection")) : nil)
            return
        }
        completions = [completion]
        timeoutTimer = eventLoop.scheduleTask(in: .nanoseconds(timeout.count)) {
            self.timeoutTimer = self.eventLoop.scheduleTask(in: Self.overtime) { self.cancelCall() }
            self.complete(with: Problem("did not respond within \(timeout)"))
        }
        call = Task.detached(executorPreference: executor) {
            let result = await self.callProvider()
            guard !self.isClosed.load(ordering: .acquiring) else { return }
            self.eventLoop.execute { self.callDidEnd(with: result) }
        }
    }

    /// Calls the user's closure, off the event loop. Only the type of a thrown error leaves this function, because the
    /// error may contain a secret, and its `deinit` is user code.
    private func callProvider() async -> Result<NodeEndpoint.Credentials, Problem> {
        do {
            return .success(try await provider())
        } catch {
            return .failure(Problem("threw \(type(of: error)); log the reason there"))
        }
    }

    private func callDidEnd(with result: Result<NodeEndpoint.Credentials, Problem>) {
        eventLoop.assertInEventLoop()
        call = nil
        timeoutTimer?.cancel()
        switch result {
        case .success(let credentials):
            let isLate = completions.isEmpty
            latest = credentials
            isFreshUntil = isLate ? eventLoop.now + Self.lateCredentialsLifetime : .distantPast
            if !isLate { isFallbackReported = false }
            complete(with: nil)
        case .failure(let problem):
            complete(with: problem)
        }
    }

    private func complete(with problem: Problem?) {
        self.problem = problem
        if let problem, latest != nil, !isFallbackReported {
            isFallbackReported = true
            reportFallback?(problem.text)
        }
        for completion in exchange(&completions, with: []) { completion(latest == nil ? fault : nil) }
    }

    /// Cancels the running call of the user's credentials closure, if any. Its completion handlers are never called.
    func close() {
        eventLoop.assertInEventLoop()
        isClosed.store(true, ordering: .releasing)
        completions = []
        timeoutTimer?.cancel()
        cancelCall()
    }

    /// Cancels the task that runs the user's credentials closure. This happens off the event loop, because the
    /// task's cancellation handlers are user code, too.
    private func cancelCall() {
        if let call { runUserCode { call.cancel() } }
    }

    private static func fault(_ problem: Problem) -> NodeFault {
        NodeFault(.denied, "cannot be logged in to: \(problem.text)")
    }
}
