import CommandOutput
import FaultyLinks
import Foundation
import RedisServers
import Redlock
import RedlockCore
import RedlockHistory
import RedlockNode
import RedlockSimulation

/// The servers and faults of one `redlock-chaos failover`.
///
/// Faults come one at a time, because overlapping failovers are outside the assumptions. After each, the prober must
/// get locks again while the former primary is still dead or cut off. Then that server is repaired, and the hoarder,
/// which a partition strands, must get locks too. Nobody admits a server or restarts a client.
struct FailoverRun: RunStage {
    let crew: ClientProcesses
    let vault: RedisServer
    private let plan: RunPlan
    private let failover: FailoverPlan
    private let timing: FailoverTiming
    private let screen: RunScreen
    private let log: RunLog
    private let node: any FailoverNode
    private let referee: Referee

    /// How long clients may need to get a lock again, beyond the pause that the rules demand.
    private static let recoveryTimeout = Nanoseconds.seconds(30)
    /// How long clients work undisturbed before each fault, so that there are locks to lose.
    private static let calmTime = Duration.milliseconds(1500)
    /// How long clients work after the last fault, beyond `maxTTL`. Near a fault, the checkers excuse most answers, and a job
    /// that has stopped shows only after this time.
    private static let timeToJudgeJobs = Duration.seconds(35)

    /// Runs a plan, and stops all processes.
    static func run(_ plan: RunPlan, _ failover: FailoverPlan, screen: RunScreen) async throws -> RunResult {
        var plan = plan
        var failover = failover
        plan.skipped = failover.faults.compactMap { fault in fault.missing.map { "\(fault.rawValue), because \($0)" } }
        failover.faults.removeAll { $0.missing != nil }
        plan.failover = failover
        plan.nodes = failover.kind == .voters ? ClusterNode.voterCount : 1
        let referee = try Referee(plan, screen: screen)
        screen.say("starting the servers (\(failover.kind.rawValue)) and \(plan.clients) clients, seed \(plan.seed): \(plan.settings)")
        let node = try await failover.startNode(clients: plan.clients)
        let vault = try await RedisServer.start(RedisServer.Options(program: failover.server))
        let run = FailoverRun(plan, failover, node: node, vault: vault, referee: referee, screen: screen)
        return await referee.conduct(on: run, makeFaults: run.makeFaults)
    }

    private init(
        _ plan: RunPlan, _ failover: FailoverPlan, node: any FailoverNode, vault: RedisServer, referee: Referee, screen: RunScreen
    ) {
        self.plan = plan
        self.failover = failover
        self.node = node
        self.vault = vault
        self.referee = referee
        self.screen = screen
        timing = failover.timing(maxTTL: plan.maxTTL)
        log = referee.log
        var random = PRNG(seed: plan.seed)
        let plans = (0..<plan.clients).map { client in
            ClientPlan(
                process: client + 1, firstLease: 0, seed: random.next(), nodes: [node.url(for: client)], vault: vault.url,
                resources: plan.resources, ttl: plan.ttl, maxTTL: plan.maxTTL, quarantine: true, settings: plan.settings, history: "",
                keyPrefix: FailoverPlan.keyPrefix, runsJobs: plan.workers.contains(client))
        }
        crew = ClientProcesses(plans, folder: plan.folder, log: log)
    }

    var proxy: FaultProxy { node.proxy }

    /// Faults stop and replace the node's own servers, so only the vault can tell a stall of the machine from them.
    func stallWitness(of node: Int) -> RedisServer { vault }

    func remainingKeys() async throws -> [RemainingKey] { try await RemainingKey.all(on: node.keyspaces()) }

    func stop() async {
        await node.stop(keepingLogsIn: plan.folder)
        await vault.stop()
    }

    /// Causes the faults, and lets the clients work on after them. Returns false if the run must end.
    private func makeFaults() async throws -> Bool {
        crew.tell(.hoard, plan.hoarder)
        crew.tell(.probe, plan.prober)
        screen.phase("pause at first use")
        guard await waitForFirstTerms() else { return false }
        screen.phase("faults")
        let end = ContinuousClock.now + plan.duration
        repeat {
            for fault in failover.faults {
                guard await referee.wait(Self.calmTime), try await survive(fault) else { return false }
            }
        } while .now < end && plan.hasFaults
        screen.phase("calm")
        return await referee.wait(min(plan.duration, Self.timeToJudgeJobs + plan.maxTTL))
    }

    /// Waits for the end of the pause at first use, and tells the checkers of it. Returns false if the run must end.
    private func waitForFirstTerms() async -> Bool {
        let start = log.history().operations.first?.at ?? BootClock.now()
        var end = Instant.distantFuture
        defer { for node in 0..<plan.nodes { log.note(.impaired(node: node, until: end, .failingOver), at: start) } }
        guard await waitForHoarderAndProber(after: "the start"), await waitForEndOfPauses() else { return false }
        end = BootClock.now()
        return true
    }

    /// Causes one fault, measures its pause and repairs it. Returns false if the run must end.
    private func survive(_ fault: FailoverFault) async throws -> Bool {
        let holder = fault.spares(failover.kind) ? try await WatchedHolder(of: "kept", on: node, in: plan) : nil
        let start = BootClock.now()
        let number = log.begin(named: fault.rawValue)
        screen.say("\(fault.rawValue): \(fault.summary)")
        // Each fault moves a standalone URL, after which a release may report that its lock is gone (C28).
        if failover.kind == .standalone { log.note(.urlMoved) }
        let injection = try await fault.inject(into: node, in: plan, log: log)
        log.describe(number, injection, injection.what)
        log.noteInForce(number, since: BootClock.now())
        // Until then, a grant may come from the former primary.
        let formerTermEnd = BootClock.now() + timing.overlap
        guard await waitForGrant(to: plan.prober, after: formerTermEnd, fault.rawValue) else { return false }
        let pause = log.history().longestTimeWithoutGrant(to: plan.prober + 1, since: start)
        log.notePause(pause, of: number)
        screen.say("\(fault.rawValue): locks are back after a pause of \(pause.duration.latency)")
        // Both sides of a partition work for a while, so that a second holder would be seen.
        guard await referee.wait(Self.calmTime) else { return false }
        let loss = await holder?.end()
        if let loss { screen.say("\(fault.rawValue): a holder lost its lock: \(loss)") }
        let isLockKept = holder.map { _ in loss == nil }
        // The servers of a divided Cluster agree on no primary, so the search for its marker could only time out.
        let isDivided = fault == .partition && failover.kind.isCluster
        let markers = isDivided ? nil : try? await node.markers()
        judge(fault, number, pause: pause, isLockKept: isLockKept, marker: markers?[0])
        try await injection.undo()
        try await node.settle()
        guard await waitForHoarderAndProber(after: "the repair of \(fault.rawValue)") else { return false }
        guard await waitForEndOfPauses() else { return false }
        log.end(number)
        return await waitForJob(after: formerTermEnd, fault.rawValue)
    }

    /// Records how the first node's term began after a fault, and judges that and the fault's target.
    private func judge(_ fault: FailoverFault, _ number: Int, pause: Nanoseconds, isLockKept: Bool?, marker: TermMarker?) {
        let isHeir = marker?.origin == .heir
        // Resharding begins no term.
        let succession = fault == .reshard ? nil : isHeir ? "heir" : marker?.obstacle?.name
        log.noteOutcome(of: number, succession: succession, isLockKept: isLockKept)
        if fault == .lookalike, isHeir {
            log.violate("no false heir", "a replica that was missing writes was allowed to vote without a pause")
        }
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
        // A standalone node has no term marker, and the callers have just seen it grant locks.
        guard failover.kind != .standalone else { return !referee.shouldEnd }
        let limit = (timing.pause + Self.recoveryTimeout).duration
        let isOver = await eventually(within: limit, every: .milliseconds(200)) {
            let markers = (try? await node.markers()) ?? [nil]
            return referee.shouldEnd || markers.allSatisfy { $0?.hasOutlasted(pause: timing.pause) == true }
        }
        if !isOver { log.violate("locks come back", "a node was still paused after \(limit.text)", within: limit) }
        return isOver && !referee.shouldEnd
    }

    /// Waits for a new grant to each of the two. The next pause is measured from one to the prober.
    private func waitForHoarderAndProber(after event: String) async -> Bool {
        let now = BootClock.now()
        guard await waitForGrant(to: plan.hoarder, after: now, event) else { return false }
        return await waitForGrant(to: plan.prober, after: now, event)
    }

    private func waitForGrant(to client: Int, after instant: Instant, _ event: String) async -> Bool {
        let limit = (timing.overlap + timing.pause + Self.recoveryTimeout).duration
        return await referee.require(
            "locks come back", "client \(client + 1) got no lock within \(limit.text) after \(event)", within: limit
        ) {
            log.clients.lastGrant[client + 1] ?? .distantPast > instant
        }
    }

    private func waitForJob(after instant: Instant, _ event: String) async -> Bool {
        let limit = (timing.pause + Self.recoveryTimeout).duration
        return await referee.require(
            "jobs come back", "\(ClientPlan.frequentJob) had no run within \(limit.text) after \(event)", within: limit
        ) {
            log.clients.lastJobRun > instant
        }
    }
}

extension History {
    /// The longest time between two consecutive grants to a process, of which the second came after `start`.
    func longestTimeWithoutGrant(to process: Int, since start: Instant) -> Nanoseconds {
        let grants = leases.filter { $0.process == process }.map(\.grantedAt)
        return zip(grants, grants.dropFirst()).filter { $1 > start }.map { $1 - $0 }.max() ?? .zero
    }
}
