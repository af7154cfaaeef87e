import CommandOutput
import Foundation
import RedisServers
import RedlockCore
import RedlockHistory
import RedlockNode
import RedlockSimulation
import Synchronization

/// One run, from the start of the servers to the verdict.
final class ChaosRun: Sendable {
    private struct State {
        /// Without its clients a run is worth nothing.
        var hasCrashed = false
        var firstViolationAfter: Nanoseconds?
    }

    let plan: RunPlan
    private let log = RunLog()
    private let screen: RunScreen
    private let state = Mutex(State())
    private let startedAt = BootClock.now()

    /// Faults that need something this machine lacks are left out, with a message.
    init(_ plan: RunPlan, screen: RunScreen) {
        var plan = plan
        plan.skipped = plan.faults.compactMap { kind in kind.missing.map { "\(kind.name), because \($0)" } }
        for fault in plan.skipped { screen.say("skipped \(fault)", evenIfQuiet: true) }
        plan.faults.removeAll { $0.missing != nil }
        self.plan = plan
        self.screen = screen
    }

    func run() async throws -> RunResult {
        Interruption.watch()
        try plan.prepareFolder()
        screen.say("starting \(plan.nodes) nodes and \(plan.clients) clients, seed \(plan.seed): \(plan.settings)")
        let arena = try await ChaosCluster.start(plan, log: log)
        do {
            for client in 0..<plan.clients { try await arena.crew.start(client) }
        } catch {
            await arena.stop()
            throw error
        }
        let watching = Task { await watch(arena) }
        let pinging = Task {
            await concurrently(Array(0..<plan.nodes)) { node in
                await Impairments.recordStalls(of: node, in: self.log) { await arena.fleet[node].operate("PING") }
            }
        }
        let isComplete = await phases(arena)
        pinging.cancel()
        _ = await pinging.value
        let killed = await arena.stop()
        // If the run ends early, clients are in the middle of their work, which may take longer.
        if isComplete {
            for client in killed { log.violate("no hang", "client \(client + 1) did not end when it was told to, and was killed") }
        }
        watching.cancel()
        await watching.value
        log.collect(arena.crew.histories)
        let result = judge(arena.crew.crashes, isComplete: isComplete)
        do { try result.save() } catch {
            throw ToolFailure(
                "the report cannot be written to \(plan.folder): \(error.localizedDescription); the run was \(result.word.rawValue): "
                    + result.reason)
        }
        return result
    }

    private func judge(_ crashes: [ClientProcesses.Crash], isComplete: Bool) -> RunResult {
        screen.say("checking \(log.clients.operations) operations")
        let now = BootClock.now()
        log.note(.configured(Impairments.settings(of: plan)), at: log.history().operations.first?.at ?? now)
        let ofFaults = Impairments.of(log.faults, in: plan) + Impairments.ofLinks(log.faults, in: plan)
        for operation in ofFaults + Impairments.ofStalledClients(in: log.history(), nodes: plan.nodes) {
            log.note(operation.what, process: operation.process, at: operation.at)
        }
        log.note(.note("end"), at: now)
        for crash in crashes where !crash.isHarnessFailure { log.violate("no crash", crash.sentence) }
        var result = RunResult(
            plan, log.history(), log.faults, startedAt: startedAt, clients: log.violations, failures: log.failures,
            gaps: crashes.filter(\.isHarnessFailure).map(\.sentence) + log.clients.unreadable, isComplete: isComplete)
        note(result.violations)
        if !result.broken.isEmpty { result.firstViolationAfter = state.withLock(\.firstViolationAfter) }
        return result
    }

    /// Whether the run got to its end.
    private func phases(_ arena: ChaosCluster) async -> Bool {
        let nemesis = Nemesis(cluster: arena, screen: screen) { self.shouldEnd }
        screen.phase("healthy")
        guard await nemesis.wait(.seconds(1)) else { return false }
        screen.phase("faults")
        if plan.faults.contains(where: \.isWatched) { await makeFaultsInTurn(nemesis) } else { await nemesis.makeScheduled(plan.faults) }
        arena.crew.tell(.work)
        screen.phase("healing")
        guard await nemesis.wait(.seconds(plan.quarantineSeconds + 1)) else { return false }

        screen.phase("contention")
        arena.crew.tell(.burst)
        guard await waitForClients(.burst, "end its work"), await nemesis.wait(.seconds(1.5)) else { return false }
        arena.crew.tell(.rest)
        // At once, or the keys of failed attempts expire before anybody looks for them.
        guard await waitForClients(.rest, "come to rest") else { return false }
        await lookForOrphans(in: arena)

        screen.phase("settling")
        log.note(.healed(liveBy: BootClock.now() + .seconds(30), cleanWithin: .seconds(1)))
        arena.crew.tell(.settle)
        return await waitForClients(.settle, "get every lock")
    }

    /// One fault after the other, each at least once, however long that takes.
    private func makeFaultsInTurn(_ nemesis: Nemesis) async {
        let end = ContinuousClock.now + plan.duration
        await withTaskGroup(of: Void.self) { group in
            group.addTask {
                var random = PRNG(seed: self.plan.seed)
                repeat {
                    for kind in self.plan.faults where !Task.isCancelled {
                        let span = kind.isWatched ? 0 : random.between(kind.span.lowerBound, kind.span.upperBound)
                        await nemesis.make(kind, seed: random.next(), for: self.plan.ttl * Double(span) / 100)
                        _ = await nemesis.wait(.seconds(kind.emptiesMajority ? self.plan.quarantineSeconds : 0.1))
                    }
                } while ContinuousClock.now < end && !Task.isCancelled
            }
            // Ends what waits within a fault, too.
            group.addTask { while await nemesis.wait(.seconds(1)) {} }
            await group.next()
            group.cancelAll()
        }
    }

    /// Nobody holds or wants a lock, and no key is due to expire. So every key that is still there was left behind.
    private func lookForOrphans(in arena: ChaosCluster) async {
        var remaining: [(node: Int, token: UInt64)] = []
        // Some locks stay taken for a quarter of the ttl after their release.
        _ = await eventually(within: .milliseconds(700) + plan.ttl / 4, every: .milliseconds(50)) {
            remaining = await arena.remainingKeys()
            return remaining.isEmpty
        }
        for key in remaining { log.note(.left(node: key.node, token: key.token)) }
    }

    private var shouldEnd: Bool {
        Interruption.hasCome || state.withLock { $0.hasCrashed || plan.stopsAtViolation && $0.firstViolationAfter != nil }
    }

    private func waitForClients(_ phase: ClientPhase, _ what: String) async -> Bool {
        // Some clients hold a lock for more than two ttls.
        let limit = Duration.seconds(40) + plan.ttl * 3
        let isOver = await eventually(within: limit, every: .milliseconds(50)) {
            log.clients.said[phase, default: 0] >= plan.clients || shouldEnd
        }
        if !isOver { log.violate("no hang", "some client did not \(what) within \(limit.text), although everything had healed") }
        return log.clients.said[phase, default: 0] >= plan.clients
    }

    /// Reads along, checks again and again, and shows where the run is.
    private func watch(_ arena: ChaosCluster) async {
        var (violations, nextCheck) = ([RunResult.Violation](), ContinuousClock.now + .seconds(2))
        while !Task.isCancelled {
            log.collect(arena.crew.histories)
            if let crash = arena.crew.crashes.first, !state.withLock(\.hasCrashed) {
                state.withLock { $0.hasCrashed = true }
                screen.say(crash.sentence)
            }
            if ContinuousClock.now >= nextCheck {
                let started = ContinuousClock.now
                // The last second before the files were read may be incomplete.
                let history = log.history(until: log.clients.readAt - .seconds(1))
                violations = RunResult.violationsSoFar(plan, history, log.faults) + log.violations
                note(violations)
                // Checks less often as the history grows, so that checking takes at most a tenth of one core.
                nextCheck = .now + max(.seconds(2), (ContinuousClock.now - started) * 10)
            }
            screen.show(log, violations: violations)
            try? await Task.sleep(for: .milliseconds(200))
        }
    }

    private func note(_ violations: [RunResult.Violation]) {
        guard let first = violations.first(where: { $0.excuse == nil }), state.withLock(\.firstViolationAfter) == nil else { return }
        state.withLock { $0.firstViolationAfter = BootClock.now() - startedAt }
        screen.say("VIOLATION \(first.checker): \(first.evidence.sentence)")
    }
}
