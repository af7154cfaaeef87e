package import Logging
package import RedlockHistory
import RedlockNode

extension Logger {
    /// A logger that turns the library's warnings and errors about jobs into operations of a history.
    package static func jobReports(inPlace: Bool = false, _ note: @escaping @Sendable (Operation.What) -> Void) -> Logger {
        let recorder = JobLogHandler(logsInPlace: inPlace, note: note)
        // The cast finds the conformance at run time, so that its deprecation causes no warning here.
        guard let handler = recorder as Any as? any LogHandler else { preconditionFailure("not a LogHandler") }
        return Logger(label: "jobs") { _ in handler }
    }
}

private struct JobLogHandler: RecordingLogHandler {
    let logsInPlace: Bool
    let note: @Sendable (Operation.What) -> Void
    var metadata: Logger.Metadata = [:]
    var logLevel = Logger.Level.warning

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    func log(
        level: Logger.Level, message: Logger.Message, metadata: Logger.Metadata?, source: String, file: String, function: String, line: UInt
    ) {
        // A lost lease is logged under the job's name too, but does not say that the job has stopped.
        guard level >= .warning, file.hasSuffix("/JobReporter.swift"), let name = metadata?["redlock.resource"] else { return }
        note(.job("\(name)", .reported(message.description)))
    }
}

/// swift-log 1.11 deprecates this form of `log`, but the earlier versions that Package.swift allows have no other.
@available(*, deprecated) extension JobLogHandler: LogHandler {}
