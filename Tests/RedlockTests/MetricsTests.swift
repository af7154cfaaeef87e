#if Services || Metrics
import TestSupport
import CoreMetrics
import MetricsTestKit
@testable import Redlock
import RedlockCore
import RedlockNode
import RedlockTesting
import Testing

@Suite("Metrics", .takesTurns, .timeLimit(.minutes(5)), .namesSeed)
struct MetricsTests {
    /// Moves the clock from one report to the next, until one has made `condition` true.
    ///
    /// The backend gets its reports on a real thread, and a report is put off while the backend works on the one before.
    private func report(_ what: String, in fleet: TestFleet, _ condition: () -> Bool) async throws {
        for _ in 0..<25 {
            await fleet.advance(by: .seconds(1))
            let arrival: Void? = try? await fleet.withClockStopped { try await eventually(what, within: .seconds(1), condition) }
            if arrival != nil { return }
        }
        throw TimedOut(what: what)
    }

    /// Everything that can happen to a lock, once.
    private func measureEverything(in fleet: TestFleet) async throws -> TestMetrics {
        let metrics = TestMetrics()
        func connections(_ node: String) -> Double? {
            metrics.meters(label: "redlock_node_connections", dimensions: [("node", node)]).first?.lastValue
        }
        let redlock = try withMetricsFactory(metrics) { try Redlock(configuration: fleet.configuration) }
        try await report("all connections", in: fleet) { fleet.urls.allSatisfy { connections($0) == 1 } }

        let lease = try await redlock.acquire("job", ttl: .seconds(60))
        #expect(try await redlock.tryAcquire("job", ttl: .seconds(60)) == nil)
        let waiting = Task { try await redlock.acquire("job", ttl: .seconds(60), waiting: .seconds(60)) }
        try await report("one client holds, and one waits", in: fleet) {
            ["redlock_waiting", "redlock_held"].allSatisfy { metrics.meters(label: $0).first?.lastValue == 1 }
        }
        try await lease.extend()
        await lease.release()

        let next = try await waiting.value
        await fleet.take("job")
        await #expect(throws: RedlockError.self) { try await next.extend() }
        await next.release()
        await redlock.shutdown()
        // The last report says that there is nothing any more.
        try await fleet.withClockStopped { try await eventually("no connections") { fleet.urls.allSatisfy { connections($0) == 0 } } }
        return metrics
    }

    @Test("Each event is counted once, with its outcome, and every name in the dashboard, the alerts and the article exists and arrives")
    func everything() async throws {
        try await inEachOrder(seeds: 0..<2) { fleet in
            let metrics = try await measureEverything(in: fleet)
            try expectOneOfEach(metrics)
            try expectAllNames(metrics)
        }
    }

    private func expectOneOfEach(_ metrics: TestMetrics) throws {
        func calls(_ outcome: String) -> Int? {
            metrics.timers(label: "redlock_acquire_duration_seconds", dimensions: [("outcome", outcome)]).first?.values.count
        }
        func count(_ name: String, _ dimension: (String, String)? = nil) -> Int64 {
            metrics.counterTotal(label: name, dimensions: dimension.map { [$0] } ?? [])
        }
        #expect(calls("granted") == 2)
        #expect(calls("contended") == 1)
        #expect(calls("unreachable") == 0)
        #expect(count("redlock_acquire_attempts_total") >= 3)
        #expect(count("redlock_acquire_taken_total") == 2)
        #expect(count("redlock_line_grants_total") == 1)
        #expect(metrics.recorders(label: "redlock_line_length").first?.values == [1])
        #expect(metrics.timers(label: "redlock_hold_duration_seconds").first?.values.count == 2)
        #expect(count("redlock_extensions_total", ("outcome", "extended")) == 1)
        #expect(count("redlock_extensions_total", ("outcome", "refused")) == 1)
        #expect(count("redlock_losses_total", ("reason", "refused")) == 1)
        #expect(count("redlock_losses_total", ("reason", "unreachable")) == 0)
        let left = try #require(metrics.timers(label: "redlock_extension_validity_left_seconds").first?.values.first)
        #expect(left > 0 && left < 60_000_000_000)
        for name in ["redlock_waiting", "redlock_held"] { #expect(metrics.meters(label: name).first?.lastValue == 0) }
    }

    private func expectAllNames(_ metrics: TestMetrics) throws {
        // The scenario has no second round, no failover and no job, so these events are recorded directly.
        let nothing = MetricsReport.Levels()
        let node = try NodeEndpoint("redis://other?failover=1s")
        let events: [MetricsReport.Event] = [
            .raised, .failedOver(NodeID(0)), .jobEnded(isCompleted: true, after: .seconds(1)), .jobMissed(periods: 1),
            .jobLevels(name: "report", JobLevels(lastSuccessMs: 1)),
            .failoverEnded(NodeID(0), .heir), .failoverEnded(NodeID(0), .pause(.lostWrites)),
        ]
        withMetricsFactory(metrics) { MetricsRecorder.make(nodes: [node]) }?.record(
            MetricsReport(events: events, levels: nothing, before: nothing))
        let arrived = Set(
            metrics.timers.filter { !$0.values.isEmpty }.map(\.label) + metrics.counters.filter { $0.totalValue > 0 }.map(\.label)
                + metrics.meters.filter { !$0.values.isEmpty }.map(\.label) + metrics.recorders.filter { !$0.values.isEmpty }.map(\.label))

        for file in ["Fixtures/monitoring/dashboard.json", "Fixtures/monitoring/alerts.yml", "Sources/Redlock/Redlock.docc/Runbook.md"] {
            let text = try Repository.text(file)
            // What Prometheus makes of a timer has these endings.
            let names = Set(text.matches(of: /\b(redlock_[a-z_]+?)(_bucket|_sum|_count)?\b/).map { String($0.1) })
            #expect(!names.isEmpty && names.subtracting(arrived) == [], "\(file): \(names.subtracting(arrived))")
            if file.hasSuffix(".md") { #expect(arrived.subtracting(names) == [], "missing in \(file)") }
            // Grafana's interval can be shorter than the time between two scrapes. Then there is no rate.
            #expect(!text.contains("$__interval"))
            // A client that was shut down raises no alert.
            if file.hasSuffix(".yml") { #expect(text.contains("on (job, instance) sum by (job, instance) (redlock_node_connections) > 0")) }
        }
    }
}
#endif
