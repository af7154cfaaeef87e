import CommandOutput
import FaultyLinks
import RedisServers
import RedlockCore
import RedlockSimulation
import Synchronization

/// One run of `redlock-chaos test`, from the start of the servers to the user's check.
struct ServiceRun: Sendable {
    private let plan: RunPlan
    private let service: ServicePlan
    private let screen: RunScreen
    private let log: RunLog
    private let stage: ServiceStage

    /// How long copies have to end after SIGTERM, if the run ends early.
    private static let shortGrace = Duration.seconds(2)
    /// The most holders that are frozen before the other faults begin.
    private static let undisturbedFreezes = 8

    /// Runs a plan, saves the verdict, and stops all processes.
    static func run(_ plan: RunPlan, _ service: ServicePlan, screen: RunScreen) async -> ServiceResult {
        await ServiceResult.conclude(plan, screen: screen) {
            try OpenFiles.require()
            let servers = service.failover.map { "the servers (\($0.kind.rawValue))" } ?? "the nodes"
            screen.say("starting \(servers) and \(plan.clients) × \(Quoting.oneLine(service.command[0])), seed \(plan.seed)")
            let log = RunLog()
            let stage = try await ServiceStage(plan, service, log: log)
            screen.copy(to: stage.transcript)
            return await ServiceRun(plan: plan, service: service, screen: screen, log: log, stage: stage).run()
        }
    }

    private func run() async -> ServiceResult {
        let progress = Task { await showProgress() }
        let supervision = Task { await supervise() }
        let storageWatch = Task { await stage.storage.watch() }
        let pinging = Task { await Impairments.recordStalls(of: 0, in: log) { await stage.cluster.proxy.waitUntilResponsive() } }
        var passed: Set<ServiceResult.Promise> = []
        do {
            if try await exercise(), await locksResume() { passed.insert(.locksResume) }
        } catch {
            if !Interruption.hasCome { log.fail("\(error)") }
        }
        for task in [pinging, supervision, storageWatch] { task.cancel() }
        for task in [pinging, supervision, storageWatch] { await task.value }
        let isComplete = !mustEnd && stage.watch.grants > 0
        await stopCopies(isComplete: isComplete)
        if !Interruption.hasCome { await stage.storage.hasAlwaysAnswered(whileCopiesRun: false) }
        // A check that does not need the storage may still find what went wrong before the outage.
        let mayFindEarlierHarm = stage.storage.outage != nil && stage.watch.grants > 0 && log.violations.isEmpty
        if isComplete || mayFindEarlierHarm, !Interruption.hasCome {
            if isComplete, stage.storage.outage == nil { passed.formUnion([.noCrash, .noHang]) }
            do { if try await check() { passed.insert(.check) } } catch { log.fail("the check could not be started: \(error)") }
        }
        progress.cancel()
        await progress.value
        let dataFile = await keepDataIfBroken()
        await stage.stopServers()
        if let failure = stage.transcript.failure { log.fail(failure) }
        let watch = stage.watch
        let seen = ServiceResult.Observations(
            passed: passed, grants: watch.grants, mostVotes: watch.mostVotes, longestTTL: watch.longestTTL,
            pausingMaxTTL: pausingMaxTTL, trials: watch.trials, excerpts: stage.transcript.excerpts,
            dataFile: dataFile, storageOutage: stage.storage.outage, refusedNode: stage.refusedNode, wasInterrupted: Interruption.hasCome)
        return ServiceResult(plan, log, startedAt: stage.transcript.startedAt, seen: seen)
    }

    private func keepDataIfBroken() async -> String? {
        guard service.storage == nil, !log.violations.isEmpty else { return nil }
        do { return try await stage.keepData() } catch {
            screen.say("the data store's contents could not be kept: \(error)")
            return nil
        }
    }

    private func showProgress() async {
        while !Task.isCancelled {
            screen.show("locks acquired: \(stage.watch.grants)", faults: log.faults)
            try? await Task.sleep(for: .milliseconds(200))
        }
    }

    /// Keeps the copies running, and judges a crash at once, while the storage is as it was at that moment.
    private func supervise() async {
        while !Task.isCancelled {
            do { try stage.copies.restartFinished() } catch { return log.fail("\(error)") }
            // Crashes are looked for more often than copies are restarted.
            _ = await eventually(within: .milliseconds(200), every: .milliseconds(20)) {
                await judgeNewCrashes()
                return Task.isCancelled
            }
        }
    }

    private var mustEnd: Bool {
        let hasFailed = stage.copies.hasCrash || !log.failures.isEmpty || stage.storage.outage != nil || stage.refusedNode != nil
        return Interruption.hasCome || hasFailed || stage.watch.longestTTL > plan.longestStoredTTL
    }

    private var nemesis: Nemesis { Nemesis(cluster: stage.cluster, screen: screen) { mustEnd } }

    private var holderPause: FaultKind { .holderPause(stage) { mustEnd } }

    // MARK: Faults

    /// Starts the copies, causes the faults and undoes them. Returns false if the run must end.
    private func exercise() async throws -> Bool {
        if mustEnd { return false }
        for copy in 0..<plan.clients { try stage.copies.start(copy) }
        if stage.node != nil {
            screen.phase("pause at first use")
            guard await nemesis.wait(stage.recovery) else { return false }
        }
        screen.phase("waiting for the first lock")
        guard await waitForGrants(above: 0) else { return false }
        await testFencing()
        screen.phase("faults")
        let kinds = plan.faults + (service.freezesHolders ? [holderPause] : [])
        if let node = stage.node, let failovers = service.failover?.faults, !failovers.isEmpty {
            await alternate(failovers.map { fault($0, of: node) }, with: kinds)
        } else if !kinds.isEmpty || !service.makesLateWrites {
            await nemesis.makeScheduled(kinds)
        }
        if mustEnd { return false }
        screen.phase("healing")
        return await nemesis.wait(stage.recovery)
    }

    /// Makes the faults that aim at holders. They come alone, because other faults may leave nobody to take over.
    private func testFencing() async {
        let preferredEnd = ContinuousClock.now + plan.duration * 2 / 3
        if service.makesLateWrites {
            screen.phase("stale writes")
            let lateWrites = await LateWrites(stage, nemesis: nemesis, service: service)
            await lateWrites.run(preferredEnd: preferredEnd)
        }
        guard service.freezesHolders else { return }
        screen.phase("suspending holders")
        var random = PRNG(seed: plan.seed)
        for freeze in 0..<Self.undisturbedFreezes where !mustEnd && (freeze == 0 || .now < preferredEnd) {
            await nemesis.make(holderPause, seed: random.next())
        }
    }

    /// Makes one fault at a time, because overlapping failovers are outside the assumptions.
    private func alternate(_ failovers: [FaultKind], with ofCopies: [FaultKind]) async {
        var random = PRNG(seed: plan.seed)
        let failovers = failovers.shuffled(using: &random)
        let ofCopies = ofCopies.shuffled(using: &random)
        let end = ContinuousClock.now + plan.duration
        for round in 0... {
            if mustEnd || (round > 0 && .now >= end) { return }
            // The repair waits for the end of the pause, so that both sides of a partition work for a while.
            await nemesis.make(failovers[round % failovers.count], seed: 0, for: stage.recovery)
            if mustEnd || .now >= end || ofCopies.isEmpty { continue }
            await nemesis.make(ofCopies[round % ofCopies.count], seed: random.next())
        }
    }

    private func fault(_ failover: FailoverFault, of node: any FailoverNode) -> FaultKind {
        FaultKind(failover.rawValue, failover.summary) { _, _ in
            screen.say("\(failover.rawValue) begins")
            let injection = try await failover.inject(into: node, in: plan, log: log)
            return Injection(injection.what, clients: injection.clients) {
                if mustEnd { return }
                try await injection.undo()
                try await node.settle()
            }
        }
    }

    // MARK: Judging

    /// Demands a new grant, now that everything has healed.
    private func locksResume() async -> Bool {
        screen.phase("waiting for a new lock")
        let before = stage.watch.grants
        if service.hasLeader { await nemesis.make(holderPause, seed: plan.seed) }
        if await waitForGrants(above: before) { return true }
        if mustEnd { return false }
        let servers = stage.cluster.fleet.servers
        let deadNode = servers.firstIndex { $0.pid == nil }
        let death = deadNode.map { "node \($0 + 1) has ended, although no fault has killed it; node-\($0 + 1).log may show why" }
        // While a majority is alive, a dead node is no reason for locks to stop.
        if let death, servers.count(where: { $0.pid != nil }) < Quorum(nodes: servers.count).needed {
            log.fail(death)
            return false
        }
        var sentence = "no copy acquired a lock within \(service.timeout.text), although everything had healed"
        if let holding = await stage.watch.holding() {
            sentence += "; copy \(holding.copy + 1) still holds \(Escaping.name(holding.lock.key))"
            if !service.hasLeader { sentence += " (if it is meant to, add --leader)" }
        } else if pausingMaxTTL != nil {
            return false
        } else {
            sentence += "; if the service locks less often than that, raise --timeout"
        }
        if let death { sentence += "; \(death)" }
        await violate(.locksResume, sentence, within: service.timeout)
        return false
    }

    /// A copy's own `maxTTL`, if that gives it the right to pause for longer than the harness waits.
    private var pausingMaxTTL: Duration? {
        let restarts = [FaultKind.kill.name, FaultKind.majority.name]
        let hasPause = stage.node != nil || log.faults.contains { restarts.contains($0.kind) }
        let maxTTL = stage.watch.longestMaxTTL
        // A pause is shorter than twice `maxTTL`, so a longer wait without a lock is a hang all the same.
        return hasPause && maxTTL > plan.maxTTL && maxTTL * 2 > service.timeout ? maxTTL : nil
    }

    private func waitForGrants(above count: Int) async -> Bool {
        let isDecided = await eventually(within: service.timeout, every: .milliseconds(100)) {
            await stage.watch.readClientSettings()
            return stage.watch.grants > count || mustEnd
        }
        return isDecided && !mustEnd
    }

    private func stopCopies(isComplete: Bool) async {
        screen.phase("stopping the copies")
        let copies = stage.copies
        await judgeNewCrashes()
        copies.terminate()
        _ = await eventually(within: isComplete ? service.timeout : Self.shortGrace, every: .milliseconds(50)) {
            copies.running.isEmpty || (isComplete && Interruption.hasCome)
        }
        await judgeNewCrashes()
        for copy in copies.running where isComplete && !Interruption.hasCome {
            let sentence = "copy \(copy + 1) did not end within \(service.timeout.text) after SIGTERM, and was killed"
            await violate(.noHang, "\(sentence); if it needs longer, raise --timeout")
        }
        await copies.killAll()
    }

    private func judgeNewCrashes() async {
        for (copy, end) in stage.copies.takeNewCrashes() {
            if end.isFailureToStart, stage.watch.grants == 0 {
                log.fail("copy \(copy + 1) ended with \(end.text): a program is missing or not executable; its output shows which")
            } else {
                let remedy = "; if that is from `redlock run`, whose lock was lost or not available, let your script exit with 0 instead"
                let mayLackLock = ServicePlan.statusesWithoutLock.contains(end.status)
                await violate(.noCrash, "copy \(copy + 1) exited unexpectedly with \(end.text)\(mayLackLock ? remedy : "")")
            }
        }
    }

    /// Runs the user's check, and returns whether it has passed.
    private func check() async throws -> Bool {
        screen.phase("checking")
        let lastLine = Mutex<String?>(nil)
        let check = try GuardedSession("/bin/sh", ["-c", service.check], environment: stage.environment) { line in
            stage.transcript.add(line, from: "check")
            if !line.isEmpty { lastLine.withLock { $0 = service.maskingPasswords(in: line) } }
        }
        _ = await eventually(within: service.timeout, every: .milliseconds(50)) { check.termination != nil || Interruption.hasCome }
        let end = check.termination
        await check.kill()
        let lastWords = lastLine.withLock { $0.map { ": " + Escaping.visible(String($0.prefix(200))) } } ?? ""
        switch end {
        case .exited(0): return true
        case let end? where end.isFailureToStart: log.fail("the check could not be run\(lastWords)")
        case let end? where Interruption.explains(end): break
        case let end?: await violate(.check, "the check ended with \(end.text)\(lastWords)")
        case nil where Interruption.hasCome: break
        case nil: log.fail("the check did not end within \(service.timeout.text), and was killed; if it needs longer, raise --timeout")
        }
        return false
    }

    /// Blames the service, unless its storage has failed it first, or it was refused a node.
    private func violate(_ promise: ServiceResult.Promise, _ sentence: String, within limit: Duration? = nil) async {
        guard stage.refusedNode == nil else { return }
        if log.violations.isEmpty, await stage.storage.mayExplainFailure() { return log.fail(sentence) }
        log.violate(promise.rawValue, sentence, within: limit)
        // A violation with a time limit may yet be excused by a busy machine.
        guard limit == nil, log.violations.count == 1 else { return }
        ServiceResult.saveProvisionalVerdict(of: plan, .broken, reason: "\(sentence); the run has not ended yet, or was killed")
    }
}
