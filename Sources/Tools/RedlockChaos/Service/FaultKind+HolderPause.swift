import CommandOutput
import RedisServers
import RedlockSimulation

extension FaultKind {
    static let holderPauseName = "holder-pause"

    /// A `clientPause` that aims at a holder, who then wakes up after its successor has begun to work.
    static func holderPause(_ stage: ServiceStage, shouldEnd: @escaping @Sendable () -> Bool) -> FaultKind {
        FaultKind(holderPauseName, "suspends a holder (SIGSTOP) until another has acquired its lock", span: 50...100) { _, random in
            let copies = stage.copies
            let wakesJobsFirst = random.chance(1, in: 2)
            var frozen: LockWatch.Holding?
            _ = await eventually(within: stage.patience) {
                // Otherwise the freeze would tend to come right after a grant, before the holder has read anything.
                try? await Task.sleep(for: .milliseconds(random.between(20, 120)))
                guard let holding = await stage.watch.holding() else { return shouldEnd() }
                copies.pause(holding.copy)
                // The holder may have released its lock in the meantime.
                if await holding.isCurrent() { frozen = holding } else { copies.resume(holding.copy) }
                return frozen != nil || shouldEnd()
            }
            guard let frozen else { return .miss("no holder was found") }
            let start = stage.transcript.mark()
            var injection = Injection("stopped while it holds \(Escaping.name(frozen.lock.key))", clients: [frozen.copy]) {
                stage.transcript.keepMoment(since: start)
                if wakesJobsFirst, copies.resumeJobs(of: frozen.copy) { try? await Task.sleep(for: ServiceCopies.headStart) }
                copies.resume(frozen.copy)
            }
            injection.effect = {
                _ = await eventually(within: stage.patience, every: .milliseconds(50)) {
                    await stage.watch.noteSuccessor(of: frozen) || shouldEnd()
                }
            }
            return injection
        }
    }
}
