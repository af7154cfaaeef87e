package import Logging
import RedlockNode
import Synchronization

/// Keeps what its `logger` gets, for a test to read. A client's lines are here as soon as it has logged them.
package final class RecordedLog: Sendable {
    private let events = Mutex<[LogEvent]>([])
    private let level: Logger.Level

    package init(from level: Logger.Level = .info) { self.level = level }

    package var logger: Logger { Logger(label: "test") { _ in Handler(log: self, logLevel: level) } }

    /// A line for each event, with its level, message and metadata.
    package var lines: [String] { events.withLock { $0.map { "\($0.level) \($0.message) \($0.metadata ?? [:])" } } }

    /// How many lines contain `text`.
    package func count(_ text: String) -> Int { lines.count { $0.contains(text) } }

    /// Removes the events so far, and returns them.
    package func takeEvents() -> [LogEvent] { events.withLock { exchange(&$0, with: []) } }

    private struct Handler: LogHandler, RecordingLogHandler {
        let logsInPlace = true
        let log: RecordedLog
        var metadata: Logger.Metadata = [:]
        var logLevel: Logger.Level
        subscript(metadataKey key: String) -> Logger.Metadata.Value? {
            get { metadata[key] }
            set { metadata[key] = newValue }
        }

        func log(event: LogEvent) { log.events.withLock { $0.append(event) } }
    }
}
