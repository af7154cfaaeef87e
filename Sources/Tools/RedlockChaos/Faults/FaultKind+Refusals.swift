import CommandOutput
import RedisServers
import Redlock
import RedlockCore
import RedlockHistory
import RedlockNode
import RedlockSimulation

/// Faults in which servers answer with errors for a while, under a `WatchedWaiter` for each kind of lock.
extension FaultKind {
    static let refusals = [
        refusal("no-replicas", "makes some nodes reject writes for lack of replicas (NOREPLICAS)", [.noReplicas]),
        refusal("failed-save", "makes some nodes reject writes because they cannot save (MISCONF)", [.failedSave]),
        refusal("full-memory", "makes some nodes run out of memory, without evicting (OOM)", [.fullMemory]),
        refusal("busy-script", "keeps some nodes in an endless script (BUSY)", [.busyScript]),
        refusal("no-rights", "temporarily revokes the clients' access to commands or keys on some nodes (NOPERM)", Refusal.denials),
    ]

    var isRefusal: Bool { Self.refusals.contains { $0.name == name } }

    /// The milliseconds in which most waiters try to renew their queue entries, and after which those have not expired yet.
    private static let shortRefusal: ClosedRange<Int64> = 1_000...1_500
    /// Long enough that the checkers demand an outage from every client, and that backoffs grow. The holders' ttl outlasts it.
    private static let longRefusal: ClosedRange<Int64> = 7_000...18_000
    /// Long enough that they demand the end of that outage.
    private static let calmAfterLongRefusal = Duration.seconds(12)

    /// The first refusal of each kind is short and stops a majority, so that even the shortest run has the hardest case.
    private static func refusal(_ name: String, _ summary: String, _ choices: [Refusal]) -> FaultKind {
        FaultKind(name, summary, isWatched: true) { cluster, random in
            let refusal = random.pick(choices)
            let isFirst = cluster.log.faults.count { $0.kind == name } <= 1
            let nodes = isFirst || random.chance(1, in: 2) ? cluster.majority(&random) : cluster.someNodes(&random)
            // Each busy server takes a whole core.
            let isLong = !isFirst && refusal != .busyScript && random.chance(1, in: 5)
            let lengths = isLong ? longRefusal : shortRefusal
            let length = Duration.milliseconds(random.between(lengths.lowerBound, lengths.upperBound))
            try await cluster.passLocks(through: refusal, on: nodes, for: length, fencing: random.chance(1, in: 2))
            if isLong { try? await Task.sleep(for: calmAfterLongRefusal) }
            return Injection("\(refusal.text) for \(length.text)", nodes: nodes)
        }
    }
}

extension ChaosCluster {
    /// Lets locks of every kind change hands while nodes refuse, and right after that.
    fileprivate func passLocks(through refusal: Refusal, on nodes: [Int], for length: Duration, fencing: Bool) async throws {
        func configure(_ configuration: inout RedlockConfiguration) {
            configuration.keyPrefix = "refused-\(log.faults.count):"
            configuration.maxTTL = WatchedWaiter.ttl
            configuration.fencing = fencing
            // No node restarts under these locks, and an earlier restart would cost a quarantine of their long ttl.
            configuration.quarantinesRestartedNodes = false
        }
        try await withRivals(configure: configure) { holder, other in
            let waiters = try await WatchedWaiter.all(of: other, behind: holder, under: refusal, log: log)
            try await withThrowingDiscardingTaskGroup { group in
                defer { group.cancelAll() }
                for waiter in waiters where waiter.release != .before { group.addTask { await waiter.wait() } }
                // The waiters need a moment to enter the queues.
                try await Task.sleep(for: .milliseconds(200))
                try await refuse(refusal, on: nodes) {
                    try? await Task.sleep(for: length / 2)
                    for waiter in waiters { group.addTask { await waiter.actDuringRefusal() } }
                    try? await Task.sleep(for: length / 2)
                }
                await concurrently(waiters) { await $0.expectGrant() }
            }
        }
    }

    /// Makes nodes refuse during `body`, and tells the checkers when they did.
    private func refuse(_ refusal: Refusal, on nodes: [Int], during body: () async -> Void) async throws {
        func note(_ impairment: Impairment, since start: Instant) {
            for node in nodes { log.note(.impaired(node: node, until: BootClock.now(), impairment), at: start) }
        }
        let start = BootClock.now()
        do {
            try await concurrently(nodes) { try await refusal.begin(on: fleet[$0]) }
        } catch {
            await concurrently(nodes) { try? await refusal.end(on: fleet[$0]) }
            throw error
        }
        let completeAt = BootClock.now()
        await body()
        if refusal.stopsAllGrants(fencing: plan.settings.fencing) { note(.down, since: completeAt) }
        try await concurrently(nodes) { try await refusal.end(on: fleet[$0]) }
        note(.degraded, since: start)
    }
}
