import CommandOutput
import Foundation
import RedisServers
import Redlock
import RedlockCore
import RedlockHistory
import RedlockNode
import RedlockSimulation

/// One run of `redlock-chaos failover`, from the start of the servers to the verdict.
///
/// Faults come one at a time, because overlapping failovers are outside the assumptions. After each, the prober must
/// get locks again while the former primary is still dead or cut off. Then that server is repaired, and the hoarder,
/// which a partition strands, must get locks too. Nobody admits a server or restarts a client.
struct FailoverRun: Sendable {
    private let plan: RunPlan
    private let failover: FailoverPlan
    private let timing: FailoverTiming
    private let screen: RunScreen
    private let log: RunLog
    private let node: any FailoverNode
    private let clients: ClientProcesses

    /// How long clients may need to get a lock again, beyond the pause that the rules demand.
    private static let recoveryTimeout = Nanoseconds.seconds(30)
    /// How long clients work undisturbed before each fault, so that there are locks to lose.
    private static let calmTime = Duration.milliseconds(1500)

    /// Runs a plan, saves the report, and stops all processes.
    static func run(_ plan: RunPlan, _ failover: FailoverPlan, screen: RunScreen) async throws -> RunResult {
        let startedAt = BootClock.now()
        Interruption.watch()
        try plan.prepareFolder()
        var plan = plan
        var failover = failover
        plan.skipped = failover.faults.compactMap { fault in fault.missing.map { "\(fault.rawValue), because \($0)" } }
        for fault in plan.skipped { screen.say("skipped \(fault)", evenIfQuiet: true) }
        failover.faults.removeAll { $0.missing != nil }
        plan.failover = failover
        screen.say("starting the servers (\(failover.kind.rawValue)) and \(plan.clients) clients, seed \(plan.seed): \(plan.settings)")
        let node = try await failover.startNode(clients: plan.clients)
        let vault = try await RedisServer.start(RedisServer.Options(program: failover.server))
        let run = FailoverRun(plan, failover, node: node, vault: vault, screen: screen)
        let isComplete = await run.exercise()
        await run.stop(isComplete: isComplete)
        await vault.stop()
        let result = run.judge(startedAt: startedAt, isComplete: isComplete)
        try result.save()
        return result
    }

    private init(_ plan: RunPlan, _ failover: FailoverPlan, node: any FailoverNode, vault: RedisServer, screen: RunScreen) {
        self.plan = plan
        self.failover = failover
        self.node = node
        self.screen = screen
        timing = failover.timing(maxTTL: plan.maxTTL)
        log = RunLog()
        var random = PRNG(seed: plan.seed)
        let plans = (0..<plan.clients).map { client in
            ClientPlan(
                process: client + 1, firstLease: 0, seed: random.next(), nodes: [node.url(for: client)], vault: vault.url,
                resources: plan.resources, ttl: plan.ttl, maxTTL: plan.maxTTL, quarantine: true, settings: plan.settings, history: "",
                keyPrefix: FailoverPlan.keyPrefix, runsJobs: plan.workers.contains(client))
        }
        clients = ClientProcesses(plans, folder: plan.folder, log: log)
    }

    /// Starts the clients, causes the faults, and returns whether the run got to its end.
    private func exercise() async -> Bool {
        let progress = Task {
            while !Task.isCancelled {
                log.collect(clients.histories)
                screen.show(log, violations: log.violations)
                try? await Task.sleep(for: .milliseconds(200))
            }
        }
        defer { progress.cancel() }
        do {
            for client in 0..<plan.clients { try await clients.start(client) }
            clients.tell(.hoard, plan.hoarder)
            clients.tell(.probe, plan.prober)
            screen.phase("pause at first use")
            guard await waitForHoarderAndProber(after: "the start") else { return false }
            screen.phase("faults")
            let end = ContinuousClock.now + plan.duration
            repeat {
                for fault in failover.faults {
                    guard await waitForEndOfPauses(), await wait(timeBeforeFault), try await survive(fault) else { return false }
                }
            } while .now < end && plan.hasFaults
            return await settle()
        } catch {
            if !Interruption.hasCome { log.fail("\(error)") }
            return false
        }
    }

    /// How long to wait before the next fault, so that the last one does not excuse what this one causes.
    private var timeBeforeFault: Duration {
        log.faults.last?.breaks == nil ? Self.calmTime : RunResult.excuseTime(maxTTL: plan.maxTTL)
    }

    /// Causes one fault, measures its pause and repairs it. Returns false if the run must end.
    private func survive(_ fault: FailoverFault) async throws -> Bool {
        let holder = fault.spares(failover.kind) ? try await WatchedHolder(of: "kept", on: node, in: plan) : nil
        let start = BootClock.now()
        let number = log.begin(named: fault.rawValue, breaking: fault.breaks)
        defer { log.end(number) }
        screen.say("\(fault.rawValue): \(fault.summary)")
        let injection = try await fault.inject(into: node, in: plan, log: log)
        log.describe(number, injection, injection.what)
        // Until then, a grant may come from the former primary.
        let formerTermEnd = BootClock.now() + timing.overlap
        guard await waitForGrant(to: plan.prober, after: formerTermEnd, fault.rawValue) else { return false }
        let pause = log.history().longestTimeWithoutGrant(to: plan.prober + 1, since: start)
        log.notePause(pause, of: number)
        screen.say("\(fault.rawValue): locks are back after a pause of \(pause.duration.latency)")
        // Both sides of a partition work for a while, so that a second holder would be seen.
        guard await wait(Self.calmTime) else { return false }
        let loss = await holder?.end()
        if let loss { screen.say("\(fault.rawValue): a holder lost its lock: \(loss)") }
        let isLockKept = holder.map { _ in loss == nil }
        judge(fault, number, pause: pause, isLockKept: isLockKept, marker: try? await node.markers()[0])
        try await injection.undo()
        try await node.settle()
        guard await waitForHoarderAndProber(after: "the repair of \(fault.rawValue)") else { return false }
        return await waitForJob(after: formerTermEnd, fault.rawValue)
    }

    /// Records how the first node's term began after a fault, and judges that and the fault's target.
    private func judge(_ fault: FailoverFault, _ number: Int, pause: Nanoseconds, isLockKept: Bool?, marker: TermMarker?) {
        let isHeir = marker?.origin == .heir
        // Resharding begins no term.
        let succession = fault == .reshard ? nil : isHeir ? "heir" : marker?.obstacle?.name
        log.noteOutcome(of: number, succession: succession, isLockKept: isLockKept)
        if fault == .lookalike, isHeir { log.violate("no false heir", "a replica that lacked writes was taken for an heir") }
        guard failover.isStrict, fault.spares(failover.kind) else { return }
        if isLockKept == false { log.violate("locks go on", "a holder lost its lock in \(fault.rawValue)") }
        if pause.duration > FailoverFault.target {
            log.violate(
                "locks go on", "\(fault.rawValue) stopped locks for \(pause.duration.latency), not for at most \(FailoverFault.target.text)"
            )
        }
    }

    /// Waits until no node pauses. With voters, locks come back before that, and the next fault would meet a voter that is out.
    private func waitForEndOfPauses() async -> Bool {
        let limit = (timing.pause + Self.recoveryTimeout).duration
        let isOver = await eventually(within: limit, every: .milliseconds(200)) {
            let markers = (try? await node.markers()) ?? [nil]
            return mustEnd || markers.allSatisfy { $0?.hasOutlasted(pause: timing.pause) == true }
        }
        if !isOver { log.violate("locks come back", "a node was still paused after \(limit.text)") }
        return isOver && !mustEnd
    }

    /// Lets every client take every lock once, and returns whether all have done so.
    private func settle() async -> Bool {
        screen.phase("settling")
        clients.tell(.rest)
        guard await waitForClients(.rest, "end its work") else { return false }
        log.note(.healed(liveBy: BootClock.now() + Self.recoveryTimeout, cleanWithin: .seconds(1)))
        clients.tell(.settle)
        return await waitForClients(.settle, "get every lock")
    }

    /// Waits for a new grant to each of the two. The next pause is measured from one to the prober.
    private func waitForHoarderAndProber(after event: String) async -> Bool {
        let now = BootClock.now()
        guard await waitForGrant(to: plan.hoarder, after: now, event) else { return false }
        return await waitForGrant(to: plan.prober, after: now, event)
    }

    private func waitForGrant(to client: Int, after instant: Instant, _ event: String) async -> Bool {
        let limit = (timing.overlap + timing.pause + Self.recoveryTimeout).duration
        return await require("locks come back", "client \(client + 1) got no lock within \(limit.text) after \(event)", within: limit) {
            log.clients.lastGrant[client + 1] ?? .distantPast > instant
        }
    }

    private func waitForJob(after instant: Instant, _ event: String) async -> Bool {
        let limit = (timing.pause + Self.recoveryTimeout).duration
        return await require("jobs come back", "\(ClientPlan.frequentJob) had no run within \(limit.text) after \(event)", within: limit) {
            log.clients.lastJobRun > instant
        }
    }

    private func waitForClients(_ phase: ClientPhase, _ goal: String) async -> Bool {
        let limit = Self.recoveryTimeout.duration + plan.maxTTL * 3
        return await require("no hang", "some client did not \(goal) within \(limit.text), although everything had healed", within: limit) {
            log.clients.said[phase, default: 0] >= plan.clients
        }
    }

    /// Waits for a condition, and records a violation of `promise` if the limit passes first. Returns false if the run must end.
    private func require(_ promise: String, _ sentence: String, within limit: Duration, _ condition: () -> Bool) async -> Bool {
        let isOver = await eventually(within: limit, every: .milliseconds(50)) { condition() || mustEnd }
        if !isOver { log.violate(promise, sentence) }
        return isOver && !mustEnd
    }

    /// Sleeps, and returns false if the run must end.
    private func wait(_ duration: Duration) async -> Bool {
        await !eventually(within: duration, every: .milliseconds(50)) { mustEnd }
    }

    private var mustEnd: Bool { Interruption.hasCome || !clients.crashes.isEmpty }

    /// Ends the clients and the servers, and keeps the servers' logs.
    private func stop(isComplete: Bool) async {
        let killed = await clients.finish()
        // If the run ends early, clients are in the middle of their work, which may take longer.
        for client in killed where isComplete {
            log.violate("no hang", "client \(client + 1) did not end when it was told to, and was killed")
        }
        await node.stop(keepingLogsIn: plan.folder)
    }

    private func judge(startedAt: Instant, isComplete: Bool) -> RunResult {
        log.collect(clients.histories)
        screen.say("checking \(log.clients.operations) operations")
        for operation in Impairments.ofLinks(log.faults, in: plan) {
            log.note(operation.what, process: operation.process, at: operation.at)
        }
        log.note(.note("end"))
        let crashes = clients.crashes
        for crash in crashes where !crash.isHarnessFailure { log.violate("no crash", crash.sentence) }
        return RunResult(
            plan, log.history(), log.faults, startedAt: startedAt, clients: log.violations, failures: log.failures,
            gaps: crashes.filter(\.isHarnessFailure).map(\.sentence) + log.clients.unreadable, isComplete: isComplete)
    }
}

extension History {
    /// The longest time between two consecutive grants to a process, of which the second came after `start`.
    func longestTimeWithoutGrant(to process: Int, since start: Instant) -> Nanoseconds {
        let grants = leases.filter { $0.process == process }.map(\.grantedAt)
        return zip(grants, grants.dropFirst()).filter { $1 > start }.map { $1 - $0 }.max() ?? .zero
    }
}
