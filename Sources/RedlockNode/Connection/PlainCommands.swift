import NIOCore
package import RedlockCore

/// A group of arbitrary commands whose replies a task awaits. Confined to the node's event loop.
///
/// After a timeout only the task gives up. Replies that come later are discarded, and the connection stays usable.
final class PlainCommands {
    typealias Outcome = Result<[RESPValue], NodeFault>

    private var waiter: ((Outcome) -> Void)?
    private let count: Int
    /// The replies so far. Empty once the task was resumed, because the timer keeps this object until the timeout, and
    /// a scan reads hundreds of thousands of replies in that time.
    private(set) var replies: [RESPValue] = []

    init(count: Int, waiter: @escaping (Outcome) -> Void) {
        self.count = count
        self.waiter = waiter
    }

    /// Collects the reply to the next command of the group, and resumes the waiting task after the last reply.
    func receive(_ reply: RESPValue) {
        guard waiter != nil else { return }
        replies.append(reply)
        if replies.count == count { finish(.success(replies)) }
    }

    /// Resumes the task with `fault`. Returns false if the task was resumed before.
    @discardableResult
    func fail(_ fault: NodeFault) -> Bool {
        guard waiter != nil else { return false }
        finish(.failure(fault))
        return true
    }

    private func finish(_ outcome: Outcome) {
        replies = []
        waiter.take()?(outcome)
    }
}

extension NodeLink {
    /// Sends a command without a timeout of its own.
    ///
    /// - Parameter handleReply: receives the reply, which may be an error. Never called if the connection ends first.
    /// - Returns: false if the link is not up, so nothing was sent.
    @discardableResult
    package func send(_ command: [String], then handleReply: @escaping (RESPValue) -> Void = { _ in }) -> Bool {
        eventLoop.assertInEventLoop()
        guard let connection, isUp else { return false }
        connection.writeCommands([command.map { Array($0.utf8) }], as: .query(handleReply))
        return true
    }

    /// Sends any command and waits for its reply, for tools that inspect a node. May be called from any thread.
    ///
    /// An error reply is returned as a value. The call ignores cancellation, and is bounded by `timeout` instead.
    package func command(_ arguments: [String], timeout: Nanoseconds = .seconds(1)) async throws(NodeFault) -> RESPValue {
        try await commands([arguments.map { Array($0.utf8) }], timeout: timeout)[0]
    }

    /// Sends several commands with one write, and returns their replies in order. `timeout` is for all of them
    /// together.
    package func commands(_ batch: [[[UInt8]]], timeout: Nanoseconds = .seconds(1)) async throws(NodeFault) -> [RESPValue] {
        let outcome: PlainCommands.Outcome = await withCheckedContinuation { continuation in
            eventLoop.execute { self.send(batch, timeout: timeout) { continuation.resume(returning: $0) } }
        }
        return try outcome.get()
    }

    /// The form of `commands(_:timeout:)` for code on the event loop. `completion` is called exactly once.
    package func send(_ batch: [[[UInt8]]], timeout: Nanoseconds, then completion: @escaping (Result<[RESPValue], NodeFault>) -> Void) {
        eventLoop.assertInEventLoop()
        guard !batch.isEmpty else { return completion(.success([])) }
        guard let connection, isUp else { return completion(.failure(fault ?? NodeFault(.notConnected, "is not connected"))) }
        let commands = PlainCommands(count: batch.count, waiter: completion)
        connection.writeCommands(batch, as: .plain(commands))
        scheduleTimeout(timeout, for: commands)
    }

    private func scheduleTimeout(_ timeout: Nanoseconds, for commands: PlainCommands) {
        let deadline = access.environment.now() + timeout
        let commands = NIOLoopBound(commands, eventLoop: eventLoop)
        eventLoop.scheduleTask(in: .nanoseconds(timeout.count)) {
            let hasTimedOut = commands.value.fail(NodeFault(.timedOut, "did not answer within \(timeout)"))
            // The network may have dropped the connection, and a tool has no coordinator that would check for stalls.
            if hasTimedOut { self.check(at: self.access.environment.now(), due: deadline) }
        }
    }

    /// When the server's certificate expires, in seconds since 1970; nil without TLS. May be called from any thread.
    package func certificateEnd() async -> Int64? {
        try? await eventLoop.submit { self.connection?.certificateEnd }.get()
    }
}
