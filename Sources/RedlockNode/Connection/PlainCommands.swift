import NIOCore
package import RedlockCore

/// Commands that were sent together, and that somebody waits for. Belongs to the node's event loop.
///
/// If they are not answered in time, only the waiter gives up. The replies, when they come, find nobody, and the connection goes on.
final class PlainCommands: @unchecked Sendable {
    typealias Outcome = Result<[RESPValue], NodeFault>

    private var waiter: CheckedContinuation<Outcome, Never>?
    private let count: Int
    private var replies: [RESPValue] = []

    init(_ count: Int, _ waiter: CheckedContinuation<Outcome, Never>) { (self.count, self.waiter) = (count, waiter) }

    func receive(_ reply: RESPValue) {
        replies.append(reply)
        if replies.count == count { waiter.take()?.resume(returning: .success(replies)) }
    }

    /// Returns false if all were answered before.
    @discardableResult
    func fail(_ fault: NodeFault) -> Bool {
        guard let waiter = waiter.take() else { return false }
        waiter.resume(returning: .failure(fault))
        return true
    }
}

extension NodeClient {
    /// Connects if nobody has begun to, and waits until the node is connected or the attempt under way has failed. May be
    /// called from anywhere.
    package func waitUntilUp() async throws(NodeFault) {
        start()
        let fault: NodeFault? = await withCheckedContinuation { continuation in
            eventLoop.execute {
                if self.isUp { return continuation.resume(returning: nil) }
                if let fault = self.fault, fault.kind == .closed { return continuation.resume(returning: fault) }
                self.awaitingConnection.append(continuation)
            }
        }
        if let fault { throw fault }
    }

    /// There is a connection, or a reason why there is none.
    func answerWaiters(_ fault: NodeFault?) {
        let waiters = awaitingConnection
        awaitingConnection = []
        for waiter in waiters { waiter.resume(returning: fault) }
    }

    /// Sends any command and waits for its reply; an error reply is a value here. May be called from anywhere.
    ///
    /// For tools that look at a node. It is not cancelled with the caller's task but bounded by `timeout`.
    package func command(_ arguments: [String], timeout: Nanoseconds = .seconds(1)) async throws(NodeFault) -> RESPValue {
        try await commands([arguments.map { Array($0.utf8) }], timeout: timeout)[0]
    }

    /// Sends several commands with one write and waits for all their replies, which are in the commands' order. `timeout` is for all together.
    package func commands(_ batch: [[[UInt8]]], timeout: Nanoseconds = .seconds(1)) async throws(NodeFault) -> [RESPValue] {
        guard !batch.isEmpty else { return [] }
        let outcome: PlainCommands.Outcome = await withCheckedContinuation { continuation in
            eventLoop.execute {
                let commands = PlainCommands(batch.count, continuation)
                guard let connection = self.connection, self.isUp else {
                    commands.fail(self.fault ?? NodeFault(.notConnected, "is not connected"))
                    return
                }
                connection.writeCommands(batch, as: .plain(commands))
                let end = self.environment.now() + timeout
                self.eventLoop.scheduleTask(in: .nanoseconds(timeout.count)) {
                    guard commands.fail(NodeFault(.timedOut, "did not answer within \(timeout)")) else { return }
                    // The network may have forgotten the connection, and a client without locks has nobody else who looks at it.
                    self.check(at: self.environment.now(), due: end)
                }
            }
        }
        return try outcome.get()
    }

    /// When the server's certificate ends, in seconds since 1970; nil without TLS. May be called from anywhere.
    package func certificateEnd() async -> Int64? {
        do { return try await eventLoop.submit { self.connection?.certificateEnd }.get() } catch { return nil }
    }
}
