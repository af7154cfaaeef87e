/// A log handler with which this package's tests and tools observe a client.
package protocol RecordingLogHandler {
    /// Whether the handler never blocks, and is called at once on the thread that logs. A simulation then sees each message at
    /// its virtual time, and a test cannot miss a forbidden one that is still queued.
    var logsInPlace: Bool { get }
}
