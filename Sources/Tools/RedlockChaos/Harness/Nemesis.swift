import CommandOutput
import RedisServers
import RedlockNode
import RedlockSimulation

/// Causes faults in a cluster, records them, and undoes them.
struct Nemesis: Sendable {
    let cluster: ChaosCluster
    let screen: RunScreen
    /// Whether the run is to end early.
    let shouldEnd: @Sendable () -> Bool

    private var plan: RunPlan { cluster.plan }
    private var log: RunLog { cluster.log }

    /// Makes faults of these kinds for the plan's duration, as the `FaultSchedule` of its seed says.
    func makeScheduled(_ kinds: [FaultKind]) async {
        let schedule = FaultSchedule(
            kinds, milliseconds: plan.duration.milliseconds, ttl: plan.ttl.milliseconds,
            quarantine: Int64(plan.quarantineSeconds * 1_000), seed: plan.seed)
        let start = ContinuousClock.now
        // Faults of one kind never overlap, even if undoing one takes longer than planned.
        await concurrently(Array(Dictionary(grouping: schedule.faults, by: \.kind).values)) { faults in
            for fault in faults {
                guard await wait(start + .milliseconds(fault.at) - .now) else { return }
                if start + .milliseconds(fault.at + fault.duration) < .now { continue }
                await make(kinds[fault.kind], seed: fault.seed, for: .milliseconds(fault.duration))
            }
        }
        _ = await wait(start + plan.duration - .now)
    }

    /// - Parameter duration: nil for the shortest that the kind allows.
    func make(_ kind: FaultKind, seed: UInt64, for duration: Duration? = nil) async {
        var random = PRNG(seed: seed)
        let number = log.begin(kind)
        do {
            let injection = try await kind.inject(cluster, &random)
            let detail = cluster.sentence(injection)
            log.describe(number, injection, detail)
            screen.say("\(kind.name): \(detail)")
            let completeAt = BootClock.now()
            await injection.effect()
            _ = await wait(duration ?? plan.ttl * Double(kind.span.lowerBound) / 100)
            log.noteInForce(number, since: completeAt)
            screen.record("\(kind.name) ends")
            try await injection.undo()
        } catch  where Interruption.hasCome {
            // The run's verdict says that it was interrupted.
        } catch {
            log.fail("fault \(kind.name): \(error)")
        }
        log.end(number)
    }

    /// Sleeps, and returns false if the run is to end.
    func wait(_ duration: Duration) async -> Bool {
        await !eventually(within: duration, every: .milliseconds(50)) { shouldEnd() || Task.isCancelled }
    }
}
