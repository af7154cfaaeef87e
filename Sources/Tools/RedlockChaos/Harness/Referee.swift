import CommandOutput
import FaultyLinks
import Foundation
import RedisServers
import RedlockCore
import RedlockHistory
import RedlockNode
import Synchronization

/// The servers and clients of a run, as its `Referee` uses them.
protocol RunStage: Sendable {
    var crew: ClientProcesses { get }
    /// The protected resource, which no fault touches.
    var vault: RedisServer { get }
    /// The proxy through which the clients reach the nodes, or look them up.
    var proxy: FaultProxy { get }
    /// A server whose slow answers show that this node may have been slow.
    func stallWitness(of node: Int) -> RedisServer
    /// The locks and permits that the nodes store. Throws unless every node has answered.
    func remainingKeys() async throws -> [RemainingKey]
    /// Stops the servers and links, and keeps the servers' logs.
    func stop() async
}

extension RunStage {
    /// Waits for the proxy and the server, on both of which a client's request depends.
    ///
    /// The proxy is one thread for all connections. With too little CPU it answers late, clients connect again, and their
    /// handshakes keep it behind. They are then cut off for tens of seconds, although every server answers at once.
    func ping(_ node: Int) async {
        await proxy.waitUntilResponsive()
        await stallWitness(of: node).operate("PING")
    }
}

/// Watches a run of the harness's own clients, ends it, and judges it. Runs differ only in their servers and faults.
final class Referee: Sendable {
    private struct State {
        /// Without its clients a run is worth nothing.
        var hasCrashed = false
        var firstViolationAfter: Nanoseconds?
    }

    let log = RunLog()
    private let plan: RunPlan
    private let screen: RunScreen
    private let state = Mutex(State())
    private let startedAt = BootClock.now()

    /// Prepares the clients' folder, and names the faults that are skipped.
    init(_ plan: RunPlan, screen: RunScreen) throws {
        self.plan = plan
        self.screen = screen
        try ReportFolder(plan.folder).claimFolder(ClientProcesses.folderName).prepare(needing: ClientProcesses.mayWrite)
        for fault in plan.skipped { screen.say("skipped \(fault)", evenIfQuiet: true) }
    }

    /// Starts the clients, lets the faults happen, stops all processes, and judges the run.
    ///
    /// - Parameter makeFaults: returns true once every node votes again, or false if the run must end.
    func conduct(on stage: some RunStage, makeFaults: () async throws -> Bool) async -> RunResult {
        let crew = stage.crew
        let watching = Task { await watch(crew) }
        let pinging = Task {
            await concurrently(Array(0..<plan.nodes)) { node in
                await Impairments.recordStalls(of: node, in: self.log) { await stage.ping(node) }
            }
        }
        var isComplete = false
        do {
            for client in 0..<plan.clients { try await crew.start(client) }
            if try await makeFaults() { isComplete = try await settle(stage) }
        } catch {
            if !Interruption.hasCome { log.fail("\(error)") }
        }
        let killed = await crew.finish()
        // If the run ends early, clients are in the middle of their work, which may take longer.
        for client in killed where isComplete {
            log.violate(
                "no hang", "client \(client + 1) did not end when it was told to, and was killed", within: ClientProcesses.timeToEnd)
        }
        // Clients go on without it, and then nothing tests their fencing tokens.
        if stage.vault.pid == nil, !Interruption.hasCome { log.fail("the server of the data store exited during the run") }
        pinging.cancel()
        _ = await pinging.value
        await stage.stop()
        watching.cancel()
        await watching.value
        log.collect(crew.histories)
        return judge(crew.crashes, isComplete: isComplete)
    }

    var shouldEnd: Bool {
        Interruption.hasCome || state.withLock { $0.hasCrashed || plan.stopsAtViolation && $0.firstViolationAfter != nil }
    }

    /// Sleeps, and returns false if the run must end.
    func wait(_ duration: Duration) async -> Bool {
        await !eventually(within: duration, every: .milliseconds(50)) { shouldEnd }
    }

    /// Waits for progress, and records a violation of `promise` if the limit passes first. Returns false if the run must end.
    func require(_ promise: String, _ sentence: String, within limit: Duration, _ condition: () -> Bool) async -> Bool {
        let isOver = await eventually(within: limit, every: .milliseconds(50)) { condition() || shouldEnd }
        if !isOver { log.violate(promise, sentence, within: limit) }
        return isOver && !shouldEnd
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

    /// Lets the clients contend, looks for leftover keys, and lets each client take every lock. Returns whether all that was done.
    private func settle(_ stage: some RunStage) async throws -> Bool {
        screen.phase("contention")
        stage.crew.tell(.burst)
        guard await waitForClients(.burst, "end its work"), await wait(.seconds(1.5)) else { return false }
        stage.crew.tell(.rest)
        // At once, or the keys of failed attempts expire before anybody looks for them.
        guard await waitForClients(.rest, "come to rest") else { return false }
        try await lookForOrphans(in: stage)

        screen.phase("settling")
        log.note(.healed(liveBy: BootClock.now() + .seconds(30), cleanWithin: .seconds(1)))
        stage.crew.tell(.settle)
        return await waitForClients(.settle, "get every lock")
    }

    /// Nobody holds or wants a lock, and no key is due to expire. So every key that is still there was left behind.
    private func lookForOrphans(in stage: some RunStage) async throws {
        let start = BootClock.now()
        var remaining: [RemainingKey] = []
        // Some locks stay taken for a quarter of the ttl after their release.
        _ = try await eventually(within: .milliseconds(700) + plan.ttl / 4, every: .milliseconds(50)) {
            remaining = try await stage.remainingKeys()
            return remaining.isEmpty
        }
        for key in remaining { log.note(.left(node: key.node, token: key.token)) }
        log.note(.keysSearched, at: start)
    }

    private func waitForClients(_ phase: ClientPhase, _ goal: String) async -> Bool {
        // Some clients hold a lock for more than two ttls, and a failover's hoarder for the longest one.
        let limit = plan.failover == nil ? .seconds(40) + plan.ttl * 3 : .seconds(30) + plan.maxTTL * 3
        return await require("no hang", "some client did not \(goal) within \(limit.text), although everything had healed", within: limit) {
            log.clients.said[phase, default: 0] >= plan.clients
        }
    }

    /// Collects the clients' histories while they grow, so that a crash or a violation of safety is shown when it happens.
    private func watch(_ crew: ClientProcesses) async {
        var (violations, nextCheck) = ([RunResult.Violation](), ContinuousClock.now + .seconds(2))
        while !Task.isCancelled {
            log.collect(crew.histories)
            if let crash = crew.crashes.first, !state.withLock(\.hasCrashed) {
                state.withLock { $0.hasCrashed = true }
                screen.say(crash.sentence)
            }
            if plan.failover != nil {
                // Checking would delay the links and the holder in this process, whose pauses the run measures.
                violations = log.violations
            } else if ContinuousClock.now >= nextCheck {
                let started = ContinuousClock.now
                // The last second before the files were read may be incomplete.
                let history = log.history(until: log.clients.readAt - .seconds(1))
                violations = RunResult.violationsSoFar(plan, history, log.faults, clients: log.violations)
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
