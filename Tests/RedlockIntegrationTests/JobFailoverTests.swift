import Logging
import RedisServers
import Redlock
import RedlockNode
import Synchronization
import TestSupport
import Testing

/// Periodic jobs on real servers.
@Suite(.takesTurns, .timeLimit(.minutes(3))) struct JobFailoverTests: FailoverSuite {
    private static let key = "redlock.job:report"

    private final class Counter: Sendable {
        let value = Atomic(0)
        var count: Int { value.load(ordering: .relaxed) }
    }

    /// Runs `body` while `redlock` takes part in a job whose period has only just begun. The job counts its runs after `work`.
    private func withJob(
        on redlock: Redlock, _ runs: Counter, work: @escaping @Sendable () async throws -> Void = {}, _ body: () async throws -> Void
    ) async throws {
        let job = Task {
            try await redlock.every(.seconds(86_400), "report", offset: Self.offset) {
                // A task of its own, because the work is to finish even if the lock is lost.
                try await Task { try await work() }.value
                runs.value.add(1, ordering: .relaxed)
            }
        }
        defer { job.cancel() }
        try await body()
        job.cancel()
        try await job.value
    }

    private static let offset = Duration.nanoseconds(System.wallClock())

    @Test(arguments: LongChecks.cases([FailoverDeployment.Kind.address, .sentinel]), LongChecks.cases([false, true]))
    func `a crash that loses the record repeats no completed run`(kind: FailoverDeployment.Kind, crashesDuringRun: Bool) async throws {
        try await FailoverDeployment.with(kind) { node in
            try await withClients([node.url], maxTTL: .seconds(5)) { mine, theirs in
                try await node.admit()
                let (myRuns, theirRuns) = (Counter(), Counter())
                var isRetried = false
                let former = try await node.primary()
                let crash: @Sendable () async throws -> Void = {
                    // As if the record had not been replicated.
                    try await former.perform("DEL", Self.key)
                    try await node.crash()
                }
                try await withJob(on: mine, myRuns, work: { if crashesDuringRun, myRuns.count == 0 { try await crash() } }) {
                    try await eventually("the first run", within: .seconds(90)) { myRuns.count >= 1 }
                    if !crashesDuringRun {
                        try await eventually("the completion") { try await former.cli("GET", Self.key).contains(" completed ") }
                        try await crash()
                    }
                    try await withJob(on: theirs, theirRuns) {
                        // This needs a quorum, so it returns after the pause, and it changes nothing.
                        guard case .unchanged(let record) = try await theirs.change(job: "report", .repair, waiting: .seconds(60)) else {
                            Issue.record("the new primary has no record after its pause")
                            return
                        }
                        guard record.state != .completed || record.attempt != 1 else { return }
                        // A slow failover costs the run its lock. That run has not completed, and gets a second attempt.
                        #expect(crashesDuringRun && mine.statistics.lost > 0)
                        isRetried = true
                        try await eventually("the second attempt", within: .seconds(90)) { myRuns.count + theirRuns.count >= 2 }
                    }
                }
                if !isRetried { #expect(myRuns.count == 1 && theirRuns.count == 0) }
            }
        }
    }

    @Test func `with voters, a job runs, and each voter stores its record`() async throws {
        try await withRedisCluster(.init(nodeTimeoutMilliseconds: 10_000)) { cluster in
            let voters = try #require(ClusterVoter.all(count: 3))
            // A lookup is valid for a quarter of maxTTL. If stalls outlast it, the job sees one outage after the other.
            try await withClients([cluster.url + "?voters=3"], maxTTL: .seconds(20)) { mine, theirs in
                for voter in voters {
                    let primary: @Sendable () async throws -> RedisServer = { try await cluster.owner(ofSlot: voter.slot) }
                    try await FailoverDeployment(url: cluster.url, prefix: voter.tag, primary: primary, failOver: {}, crash: {}).admit()
                }
                let runs = Counter()
                try await withJob(on: mine, runs) {
                    for voter in voters {
                        let owner = try await cluster.owner(ofSlot: voter.slot)
                        try await eventually("the record") { try await owner.cli("GET", voter.tag + Self.key).contains(" completed ") }
                    }
                    #expect(runs.count == 1)
                    _ = try await theirs.change(job: "report", .runNow, waiting: .seconds(30))
                    try await eventually("the requested run") { runs.count == 2 }
                }
            }
        }
    }

    @Test(.long) func `a job says that an application's key is in its way, and then runs without the permission for EVAL`() async throws {
        try await withRedisFleet(1) { fleet in
            let server = fleet.servers[0]
            try await server.perform("SET", "report", "data")
            try await server.perform("ACL", "SETUSER", "default", "-eval")
            let log = RecordedLog(from: .warning)
            try await withClients(fleet.urls, maxTTL: .seconds(1), log: log) { mine, _ in
                let runs = Counter()
                let job = Task { try await mine.every(.seconds(1), "report") { _ in runs.value.add(1, ordering: .relaxed) } }
                defer { job.cancel() }
                try await eventually("the warning") {
                    log.lines.contains { $0.contains("a job is overdue") && $0.contains("another program") }
                }
                try await server.perform("DEL", "report")
                try await eventually("the completion") { try await server.cli("GET", Self.key).contains(" completed ") }
                #expect(runs.count > 0)
            }
        }
    }
}
