import Logging
import RedlockCore
import RedlockNode
import Synchronization

/// Passes log messages to the user's logger in order, on a queue outside the event loops.
///
/// Every call into a log handler may block, even reading its level. While the handler blocks, up to a thousand messages
/// wait, and further ones are dropped.
final class LogQueue: Sendable {
    private static let capacity = 1_000
    private static let longestFlush = Nanoseconds.milliseconds(250)

    /// The user's logger; nil if its handler discards everything.
    private let logger: UserObject<Logger>?
    /// Nil with `RecordingLogHandler.logsInPlace`.
    private let queue: SerialUserQueue?
    /// The number of messages that are queued or being logged.
    private let pendingCount = Atomic<Int>(0)
    /// The messages that `warnOnce` has logged.
    private let warned = Mutex<Set<String>>([])

    init(_ logger: Logger) {
        let logsInPlace = (logger.handler as? any RecordingLogHandler)?.logsInPlace == true
        queue = logsInPlace ? nil : SerialUserQueue()
        self.logger = logger.handler is SwiftLogNoOpLogHandler ? nil : UserObject(logger)
    }

    /// Queues a message, with the resource, the node and the reason as metadata. Never blocks.
    ///
    /// Any of these texts can contain a user's line break, and many handlers print it as it is. So all are escaped here.
    func log(
        _ level: Logger.Level, _ message: Logger.Message, resource: String? = nil, node: NodeEndpoint? = nil,
        reason: @autoclosure () -> String? = nil, file: String = #fileID, function: String = #function, line: UInt = #line
    ) {
        // The handler's level cannot be read here, so debug messages are always queued. They may fill only half the
        // queue.
        let limit = level > .debug ? Self.capacity : Self.capacity / 2
        guard let logger, pendingCount.load(ordering: .relaxed) < limit else { return }
        pendingCount.add(1, ordering: .relaxed)
        let texts = ["redlock.resource": resource, "redlock.node": node?.description, "redlock.reason": reason()]
        let deliver: @Sendable () -> Void = {
            // These arguments are evaluated only if the handler wants the level.
            logger.value.log(
                level: level, "\(Quoting.oneLine(message.description))",
                metadata: texts.compactMapValues { $0.map { .string(Quoting.oneLine($0)) } }, file: file, function: function, line: line)
            self.pendingCount.subtract(1, ordering: .releasing)
        }
        if let queue { queue.run(deliver) } else { deliver() }
    }

    /// Logs a warning unless one of the client's coordinators has logged the same message before.
    func warnOnce(_ message: Logger.Message, node: NodeEndpoint, reason: String) {
        guard warned.withLock({ $0.insert(message.description).inserted }) else { return }
        log(.warning, message, node: node, reason: reason)
    }

    /// Waits until the handler has the queued messages, but only briefly, because it may be blocked. Ignores cancellation.
    func flush(in environment: ClientEnvironment) async {
        guard let queue, pendingCount.load(ordering: .acquiring) > 0 else { return }
        // A test's own thread waits, because a suspension would let its clock move, and its tasks run in another order.
        if environment.isInVirtualTime { return queue.waitForEarlierJobs(atMost: Self.longestFlush) }
        let limit = Task { _ = try? await Task.sleep(for: Self.longestFlush.duration) }
        queue.run { limit.cancel() }
        await limit.value
    }
}
