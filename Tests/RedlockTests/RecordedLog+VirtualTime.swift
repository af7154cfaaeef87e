import RedlockTesting
import TestSupport

extension RecordedLog {
    /// Waits for a message that was already logged. The handler gets it on a real thread, so virtual time stops
    /// meanwhile.
    func wait(for text: String, in fleet: TestFleet) async throws {
        // A task of its own also waits if the caller is cancelled.
        try await fleet.withClockStopped {
            try await Task { try await eventually(text, within: .seconds(25)) { count(text) > 0 } }.value
        }
    }
}
