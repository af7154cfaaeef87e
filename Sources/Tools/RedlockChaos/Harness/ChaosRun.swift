import RedlockSimulation

/// The servers and faults of one `redlock-chaos run`.
struct ChaosRun: Sendable {
    private let plan: RunPlan
    private let nemesis: Nemesis

    /// Runs a plan, and stops all processes. Faults that need something this machine lacks are left out.
    static func run(_ plan: RunPlan, screen: RunScreen) async throws -> RunResult {
        var plan = plan
        plan.skipped = plan.faults.compactMap { kind in kind.missing.map { "\(kind.name), because \($0)" } }
        plan.faults.removeAll { $0.missing != nil }
        let referee = try Referee(plan, screen: screen)
        screen.say("starting \(plan.nodes) nodes and \(plan.clients) clients, seed \(plan.seed): \(plan.settings)")
        let cluster = try await ChaosCluster.start(plan, log: referee.log)
        let run = ChaosRun(plan: plan, nemesis: Nemesis(cluster: cluster, screen: screen) { referee.shouldEnd })
        return await referee.conduct(on: cluster, makeFaults: run.makeFaults)
    }

    /// Makes the faults, and waits for the end of the last quarantine. Returns false if the run must end.
    private func makeFaults() async -> Bool {
        nemesis.screen.phase("healthy")
        guard await nemesis.wait(.seconds(1)) else { return false }
        nemesis.screen.phase("faults")
        if plan.faults.contains(where: \.isWatched) { await makeFaultsInTurn() } else { await nemesis.makeScheduled(plan.faults) }
        nemesis.cluster.crew.tell(.work)
        nemesis.screen.phase("healing")
        return await nemesis.wait(.seconds(plan.quarantineSeconds + 1))
    }

    /// One fault after the other, each at least once, however long that takes.
    private func makeFaultsInTurn() async {
        let end = ContinuousClock.now + plan.duration
        await withTaskGroup(of: Void.self) { group in
            group.addTask {
                var random = PRNG(seed: plan.seed)
                repeat {
                    for kind in plan.faults where !Task.isCancelled {
                        let span = kind.isWatched ? 0 : random.between(kind.span.lowerBound, kind.span.upperBound)
                        await nemesis.make(kind, seed: random.next(), for: plan.ttl * Double(span) / 100)
                        _ = await nemesis.wait(.seconds(kind.emptiesMajority ? plan.quarantineSeconds : 0.1))
                    }
                } while ContinuousClock.now < end && !Task.isCancelled
            }
            // Ends what waits within a fault, too.
            group.addTask { while await nemesis.wait(.seconds(1)) {} }
            await group.next()
            group.cancelAll()
        }
    }
}
