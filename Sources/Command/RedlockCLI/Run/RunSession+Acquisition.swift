import CommandOutput
import Foundation
import Redlock
import RedlockNode

/// Waits for the lock, before the command starts.
extension RunSession {
    func takeLock() {
        let announcer = start { await $0.pauseWaiter.announceEarly() }
        acquisition = start { session in
            defer { announcer.cancel() }
            do throws(CommandFailure) {
                session.handle(.locked(isUsable: try await session.acquireForCommand()))
            } catch {
                if case .waiting = session.machine.state { error.messages.forEach(RunMessages.log) }
                session.handle(.failed(status: error.status))
            }
        }
    }

    /// Acquires the lock, and records that the job begins. If the lease has nearly expired by then, undoes both and returns false.
    private func acquireForCommand() async throws(CommandFailure) -> Bool {
        let lease = try await request.takeLock(of: redlock, pauseWaiter: pauseWaiter)
        self.lease = lease
        func isUsable() -> Bool { lease.isValid && lease.mustStopBy > .now }
        // A conflict is shown despite `--quiet`, because the lock does not protect as its user believes.
        let faults = await redlock.settingsFaults(from: request.command.quiet ? .conflict : .database)
        for fault in faults { RunMessages.log("warning: \(fault)") }
        var recorder = try await RunRecorder(checking: request, in: redlock)
        // Without the lock, our record could hide the run of another machine.
        if isUsable() {
            await recorder.begin()
            if isUsable() {
                self.recorder = recorder
                return true
            }
            await recorder.abandon()
        }
        await lease.releaseUnused()
        self.lease = nil
        return false
    }

    func explainWait() {
        guard case .waiting = machine.state, request.explainsWait, !pauseWaiter.isWaiting else { return }
        start { session in
            let explanation = await session.request.explanation()
            if case .waiting = session.machine.state { RunMessages.log("still waiting: \(explanation)") }
        }
    }
}
