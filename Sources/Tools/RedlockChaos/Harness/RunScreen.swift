import CommandOutput
import Foundation
import Synchronization

/// Shows where a run is, on standard error. On a terminal, the last line changes.
final class RunScreen: Sendable {
    private let isQuiet: Bool
    private let line = ProgressLine()
    private let phase = Mutex("starting")
    private let transcript = Mutex<Transcript?>(nil)
    private let start = ContinuousClock.now

    init(isQuiet: Bool = false) { self.isQuiet = isQuiet }

    private var elapsed: String { String(format: "%5.1f s", (ContinuousClock.now - start) / .seconds(1)) }

    func phase(_ phase: String) {
        self.phase.withLock { $0 = phase }
        if !Terminal.error.isLive { say("— \(phase)") } else { record("— \(phase)") }
    }

    /// Adds all that is said from now on to a transcript.
    func copy(to transcript: Transcript) { self.transcript.withLock { $0 = transcript } }

    /// Adds a line only to the transcript, if there is one.
    func record(_ text: String) { transcript.withLock { $0 }?.add(text) }

    func say(_ text: String, evenIfQuiet: Bool = false) {
        record(text)
        if !isQuiet || evenIfQuiet { line.say("\(elapsed)  \(Escaping.paragraph(text))") }
    }

    func show(_ log: RunLog, violations: [RunResult.Violation]) {
        let (clients, broken) = (log.clients, violations.count { $0.excuse == nil })
        let excused = violations.count > broken ? " (and \(violations.count - broken) outside the promise)" : ""
        let counts = "\(clients.operations) operations, \(clients.granted) granted, \(clients.refused) refused"
        show("\(counts)  violations: \(broken)\(excused)", faults: log.faults)
    }

    func show(_ counts: String, faults: [FaultRecord]) {
        let active = faults.filter { $0.until == nil }.map(\.kind)
        line.show("\(elapsed)  \(phase.withLock(\.self))  \(counts)  faults: \(active.isEmpty ? "none" : active.joined(separator: " "))")
    }

    func fail(_ text: String) { line.fail(text) }

    func finish() { line.end() }
}
