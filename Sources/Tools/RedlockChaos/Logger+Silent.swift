import Logging

extension Logger {
    /// A logger that discards everything, for clients whose warnings are expected.
    static let silent = Logger(label: "redlock-chaos", factory: { _ in SwiftLogNoOpLogHandler() })
}
