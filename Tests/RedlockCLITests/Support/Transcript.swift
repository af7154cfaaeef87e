import Logging
import Synchronization
import TestSupport

/// What a person reads during incidents, without the ports and times that differ from run to run.
final class Transcript: Sendable {
    private let hosts: [Int: String]
    private let written = Mutex<[String]>([])
    /// Log lines wait here until a test expects one, so that their place among the other lines does not depend on timing.
    private let log = RecordedLog()

    init(hosts: [Int: String]) { self.hosts = hosts }

    var lines: [String] { written.withLock(\.self) }
    var logger: Logger { log.logger }

    func add(_ lines: String...) {
        let shown = lines.map(neutral)
        written.withLock { $0 += shown }
    }

    /// Waits until the service has logged `text`, and adds all that it has logged so far.
    func addLog(through text: String) async throws {
        defer { addLog() }
        try await eventually("the log says \(text)", within: .seconds(90)) { log.count(text) > 0 }
    }

    func addLog() {
        for event in log.takeEvents() {
            let fields = (event.metadata ?? [:]).map { "\n        \($0.key): \($0.value)" }.sorted().joined()
            add("log   \(event.level): \(event.message)\(fields)")
        }
    }

    /// Rewrites each port as a host name, and each countdown as N.
    ///
    /// A new process guesses at TLS only if a proxy hangs up after its first bytes. That is a race, so the guess is in brackets.
    private func neutral(_ line: String) -> String {
        line.replacing(/127\.0\.0\.1:(\d+)/) { match in Int(match.1).flatMap { hosts[$0] } ?? String(match.0) }
            .replacing(/(wait|waiting|paused for) \d+( ?s)/) { "\($0.1) N\($0.2)" }
            .replacing(/^(run .* has closed the connection; )(?:if the port needs TLS, write rediss:\/\/, or else )?/) {
                "\($0.1)[if the port needs TLS, write rediss://, or else] "
            }
    }
}
