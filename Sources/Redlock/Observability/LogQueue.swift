import Logging
import RedlockNode
import Synchronization

/// Logs in order, off the event loops, because every call into a log handler may block. That includes reading its level.
///
/// While the handler blocks, up to a thousand messages wait. More are dropped.
final class LogQueue: Sendable {
    private static let capacity = 1_000

    /// Nil if the handler discards everything.
    private let logger: UserObject<Logger>?
    private let queue = SerialUserQueue()
    private let waiting = Atomic<Int>(0)

    init(_ logger: Logger) {
        self.logger = logger.handler is SwiftLogNoOpLogHandler ? nil : UserObject(logger)
    }

    func log(
        _ level: Logger.Level, _ message: Logger.Message, resource: String? = nil, node: NodeEndpoint? = nil,
        reason: @autoclosure () -> String? = nil
    ) {
        // Debug messages are queued even if the handler does not want them, so they must leave room for the others.
        let limit = level > .debug ? Self.capacity : Self.capacity / 2
        guard let logger, waiting.load(ordering: .relaxed) < limit else { return }
        waiting.add(1, ordering: .relaxed)
        let metadata: Logger.Metadata = [
            "redlock.resource": resource, "redlock.node": node?.description, "redlock.reason": reason(),
        ].compactMapValues { $0.map { .string($0) } }
        queue.run {
            logger.value.log(level: level, message, metadata: metadata)
            self.waiting.subtract(1, ordering: .relaxed)
        }
    }
}
