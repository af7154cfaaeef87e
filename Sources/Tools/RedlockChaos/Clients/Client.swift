import CommandOutput
import Foundation
import Logging
import Redlock
import RedlockCore
import RedlockHistory
import RedlockNode
import RedlockSimulation
import Synchronization

/// A client process. It locks, changes the protected storage, releases, and records everything.
final class Client: Sendable {
    let redlock: Redlock?
    let options: SimulationOptions
    private let plan: ClientPlan
    private let vault: RedisFencingGuard
    private let file: HistoryFile
    private let random: Mutex<PRNG>
    private let phase = Mutex(ClientPhase.work)
    private let nextLease: Atomic<Int>

    init(_ plan: ClientPlan) async throws {
        self.plan = plan
        file = try HistoryFile(plan.history, process: plan.process)
        nextLease = Atomic(plan.firstLease)
        random = Mutex(PRNG(seed: plan.seed))
        var options = SimulationOptions()
        options.resources = plan.resources
        options.usesFamily = plan.settings.usesFamily
        options.maxTTL = Nanoseconds(plan.ttl).count
        self.options = options
        var configuration = RedlockConfiguration(nodes: plan.nodes)
        configuration.keyPrefix = plan.keyPrefix
        configuration.maxTTL = plan.maxTTL
        configuration.attemptTimeout = ClientPlan.attemptTimeout
        configuration.waiting = ClientPlan.waiting
        configuration.holderName = HolderName(plan.holderName)
        configuration.quarantinesRestartedNodes = plan.quarantine
        configuration.fencing = plan.settings.fencing
        configuration.lanes = plan.settings.lanes
        configuration.connection.requestLimit = plan.settings.inFlightLimit
        configuration.connection.longestSilence = .milliseconds(1500)
        configuration.connection.clientName = ClientPlan.connectionName(ofProcess: plan.process)
        var standardError = StreamLogHandler.standardError(label: "redlock")
        // Says why a node is down.
        standardError.logLevel = .debug
        let reports = Logger.jobReports { [file] report in file.note(report) }
        let logger = Logger(label: "redlock") { [standardError] _ in MultiplexLogHandler([standardError, reports.handler]) }
        redlock = try Redlock(configuration: configuration, logger: logger)
        vault = try await RedisFencingGuard(plan.vault)
        StallDetector.start(margin: ClientPlan.safetyMargin(plan.ttl), in: file)
    }

    /// Reads commands from the harness. When the harness ends, so does this process.
    func listen() {
        Thread.detachNewThread {
            while let line = StandardInput.nextLine() {
                if let phase = ClientPhase(rawValue: line) { self.phase.withLock { $0 = phase } }
            }
            exit(0)
        }
    }

    func run() async {
        let sampling = Task { await recordOutages() }
        let jobs = Task { await takePart(in: plan.jobs) }
        var done: ClientPhase?
        while true {
            let phase = phase.withLock(\.self)
            if [.burst, .rest, .finish].contains(phase) { jobs.cancel() }
            switch phase {
            case .work:
                if options.usesFamily, draw({ $0.chance(1, in: 32) }) { await permitsAtOnce() } else { await cycle() }
                await sleep(draw { $0.between(5_000_000, 60_000_000) })
            case .flood: await flood()
            case .cling: await snatch(sharedWithNeighbour, ttl: plan.maxTTL, waiting: .seconds(1), for: .max)
            case .pounce:
                await snatch(sharedWithNeighbour, ttl: plan.ttl, for: 30_000_000)
                await sleep(1_000_000)
            case .hoard: await hoard()
            case .probe: await probe()
            case .burst:
                if done != phase { file.note(.note(phase.rawValue)) }
                await snatch(Self.resource(0), ttl: plan.maxTTL)
                await sleep(2_000_000)
            case .settle where done != .settle:
                for index in 0..<plan.resources { await hold(Self.resource(index), waiting: .seconds(20), for: 5_000_000) }
                file.note(.note(phase.rawValue))
            case .settle, .rest:
                if done != phase { file.note(.note(phase.rawValue)) }
                await sleep(10_000_000)
            case .finish:
                sampling.cancel()
                await sampling.value
                await jobs.value
                file.note(.shutsDown)
                await redlock?.shutdown()
                return
            }
            done = phase
        }
    }

    /// Records each change of `Redlock.outage`, until the task is cancelled.
    private func recordOutages() async {
        var last: Bool?
        while !Task.isCancelled {
            let outage = redlock?.outage
            let isOutage = outage != nil
            // The library logs the health of its first lane only.
            if let outage, last != true { try? Terminal.error.write("outage at \(now): \(outage.debugDescription)\n") }
            if isOutage != last { file.note(isOutage ? .reportsOutage : .reportsReady) }
            last = isOutage
            try? await Task.sleep(for: .milliseconds(100))
        }
    }

    /// The lock that clients 1 and 2 are after, or 3 and 4, and so on.
    private var sharedWithNeighbour: String { Self.resource((plan.process - 1) / 2 % plan.resources) }

    /// Takes a lock and keeps it for some time, at most to the last moment. Only grants are recorded, because there are many attempts.
    private func snatch(_ resource: String, ttl: Duration, waiting: Duration = .zero, for span: Int64 = 0) async {
        let asked = now
        guard let lease = try? await redlock?.acquire(resource, ttl: ttl, waiting: waiting, options: .manual) else { return }
        let id = newLease()
        note(.acquire(resource: resource), id, at: asked)
        let holding = begin(lease, id)
        await sleep(min(span, holding.validUntil - now))
        holding.end()
        await lease.release()
    }

    /// How many locks a hoarding client takes within `maxTTL`.
    private static let hoardSize: Int64 = 20

    private var hoardInterval: Int64 { Nanoseconds(plan.maxTTL).count / Self.hoardSize }

    /// The name of the lock that is hoarded at this time. All processes share the clock, so the prober knows it too.
    private func hoardedLock(at time: Int64) -> String { "hoard/\(time / hoardInterval)" }

    /// Takes one new lock after the other until the phase ends, and holds each to the end of its validity.
    private func hoard() async {
        await withDiscardingTaskGroup { group in
            while phase.withLock({ $0 == .hoard }) {
                group.addTask { await self.snatch(self.hoardedLock(at: self.now), ttl: self.plan.maxTTL, for: .max) }
                await sleep(hoardInterval)
            }
        }
    }

    /// Takes a lock that nobody else wants again and again until the phase ends, and sweeps the hoarded locks meanwhile.
    private func probe() async {
        let sweeping = Task { await sweepHoardedLocks() }
        while phase.withLock({ $0 == .probe }) {
            await snatch("probe", ttl: plan.ttl)
            await sleep(20_000_000)
        }
        await sweeping.value
    }

    /// Tries every lock that was hoarded within the last `maxTTL`, twice a second or so, because a failover loses only a few.
    private func sweepHoardedLocks() async {
        while phase.withLock({ $0 == .probe }) {
            let locks = (1...Self.hoardSize).map { hoardedLock(at: now - hoardInterval * $0) }
            await concurrently(locks) { lock in await self.snatch(lock, ttl: self.plan.ttl, for: 1_000_000) }
            await sleep(hoardInterval * 2)
        }
    }

    /// Many short attempts beside each other.
    private func flood() async {
        await concurrently(Array(0..<8)) { _ in
            for _ in 0..<20 {
                await self.snatch(self.resource, ttl: self.plan.ttl)
                await self.sleep(3_000_000)
            }
        }
    }
}

extension Client: LockUser {
    var index: Int { plan.process }
    var hasFencing: Bool { plan.settings.fencing }

    var now: Int64 { BootClock.now().nanoseconds }
    var workEnds: Int64 { .max }
    var isCalm: Bool { phase.withLock { $0 != .work } }
    var isShutDown: Bool { false }
    func sleep(_ span: Int64) async { await Task { try? await Task.sleep(for: .nanoseconds(span)) }.value }

    func after(_ span: Int64, _ body: @escaping @Sendable () -> Void) {
        Task {
            await sleep(span)
            body()
        }
    }

    func draw<Value: Sendable>(_ choose: (inout PRNG) -> Value) -> Value { random.withLock { choose(&$0) } }
    var ttl: Duration { plan.ttl }
    /// Mostly short, and sometimes longer than a lease.
    var span: Int64 {
        let ttl = options.maxTTL
        return draw { $0.between(0, $0.pick([ttl / 50, ttl / 50, ttl / 50, ttl / 50, ttl / 4, ttl * 2])) }
    }
    /// Sometimes longer than its lease. The storage must then reject it if another holder was there.
    var thinking: Int64 {
        draw { $0.chance(isCalm ? 0 : 1, in: 16) ? $0.between(options.maxTTL, options.maxTTL * 2) : $0.between(1_000_000, 10_000_000) }
    }

    func newLease() -> Int { nextLease.add(1, ordering: .relaxed).oldValue }
    func note(_ what: RedlockHistory.Operation.What, _ lease: Int, at time: Int64) {
        file.note(what, lease: lease, at: Instant(nanoseconds: time))
    }
    var orderTolerance: Nanoseconds? { nil }

    func watch(_ holding: Holding) {
        Task {
            while !holding.hasEnded {
                await sleep(40_000_000)
                holding.look()
            }
        }
    }

    func unwatch(_ holding: Holding) -> RedlockHistory.Operation.What {
        holding.look()
        return holding.lease.isValid ? .released : .lost
    }

    /// Every reading is a little too early, so the latest is the best. It is rounded down, so leases that overlap in the history did overlap.
    func validUntil(_ lease: Lease, unless old: Int64?) -> Int64 {
        let end = (0..<3).reduce(Int64.min) { latest, _ in
            let now = now
            return max(latest, now + Nanoseconds(ContinuousClock.now.duration(to: lease.validUntil)).count)
        }
        if let old, end - old < 1_000_000 { return old }
        return end
    }

    func extend(_ lease: Lease) async throws(RedlockError) -> Bool {
        try await lease.extend(to: ttl)
        return true
    }

    func read(_ holding: Holding) async throws -> UInt64? {
        do {
            return try await vault.get(holding.resource, fencingToken: holding.lease.fencingToken).flatMap { UInt64($0) } ?? 0
        } catch is StaleFencingToken { return nil }
    }

    func write(_ value: UInt64, _ holding: Holding) async throws -> Bool {
        do {
            try await vault.set(holding.resource, to: "\(value)", fencingToken: holding.lease.fencingToken)
            return true
        } catch is StaleFencingToken { return false }
    }

    func keep() async {
        let atLeast = options.maxTTL / 4
        await withLock(resource, options: LeaseOptions(extendsItself: false, atLeast: .nanoseconds(atLeast))) { holding in
            // The lock stays taken from the grant on, which came after the request.
            let asked = holding.validUntil - self.options.maxTTL / 13 * 12
            self.note(.keeps(until: Instant(nanoseconds: asked + atLeast)), holding.id)
        }
    }
}
