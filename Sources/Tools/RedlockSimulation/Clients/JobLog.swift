package import Logging
package import RedlockHistory

extension Logger {
    /// A logger that turns the library's warnings and errors about jobs into operations of a history.
    package static func jobReports(_ note: @escaping @Sendable (Operation.What) -> Void) -> Logger {
        Logger(label: "jobs") { _ in JobLogHandler(note: note) }
    }
}

private struct JobLogHandler: LogHandler {
    let note: @Sendable (Operation.What) -> Void
    var metadata: Logger.Metadata = [:]
    var logLevel = Logger.Level.warning

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    func log(event: LogEvent) {
        // A lost lease is logged under the job's name too, but does not say that the job has stopped.
        let message = "\(event.message)"
        guard event.level >= .warning, message.contains("job"), let name = event.metadata?["redlock.resource"] else { return }
        note(.job("\(name)", .reported(message)))
    }
}
