import Foundation
import RedisServers
import TestSupport
import Testing

/// Has Prometheus evaluate the shipped alerts for a service with two processes, each with the clients `requests` and `jobs`.
/// `MetricsTests` checks that the library reports the series that the rules name.
@Suite(.takesTurns) struct AlertRulesTests {
    /// Half an hour of the client `requests`, while the client `jobs` is healthy.
    private struct Incident {
        let name: String
        /// All alerts that fire at any time, without the prefix `Redlock`.
        let alerts: [String]
        let instances: [String]
        /// The series that differ from `healthy`.
        let changes: [String: String]

        init(_ name: String, fires alerts: [String] = [], in instances: [String] = ["a", "b"], _ changes: [String: String]...) {
            self.name = name
            self.alerts = alerts
            self.instances = instances
            self.changes = Dictionary(changes.joined().map { ($0.key, $0.value) }) { $1 }
        }
    }

    private static let folder = Repository.root.appending(path: "Fixtures/monitoring").path

    private static let granted = "acquire_duration_seconds_count outcome='granted'"
    private static let unreachable = "acquire_duration_seconds_count outcome='unreachable'"
    private static let extended = "extensions_total outcome='extended'"
    private static let notExtended = "extensions_total outcome='unreachable'"
    private static let evictions = "node_pauses_total node='1' cause='eviction'"
    private static let lastSuccess = "job_last_success_timestamp_seconds name='report'"
    private static let period = "job_period_seconds name='report'"
    private static let overdue = "job_overdue name='report' cause='held'"

    private static func nodes(_ metric: String, _ values: String, count: Int = 3) -> [String: String] {
        Dictionary(uniqueKeysWithValues: (1...count).map { ("client_node_\(metric) node='\($0)'", values) })
    }

    /// A busy client's series, with one value a minute. In promtool's notation, `5+2x30` starts at 5 and adds 2 thirty times.
    private static let healthy = Incident(
        "nothing is wrong", nodes("connections", "1x30"), nodes("quarantine_seconds", "0x30"),
        [
            "clients": "1x30", granted: "0+1000x30", unreachable: "0x30", extended: "0+1000x30", notExtended: "0+1x30",
            "fencing_raises_total": "0+1x30", "losses_total reason='refused'": "0x30", "job_missed_periods_total": "0x30",
            lastSuccess: "0+60x30", period: "60x30", overdue: "0x30",
        ])

    private static let idle = [granted: "0x30", "fencing_raises_total": "0x30"]

    private static let incidents: [Incident] = [
        healthy,
        Incident("all calls fail", fires: ["CannotLock"], idle, [unreachable: "0+100x30"]),
        Incident("some calls fail", [unreachable: "0+100x30"]),
        Incident("all locks are taken", idle, ["acquire_duration_seconds_count outcome='contended'": "0+100x30"]),
        Incident(
            "no node can be used", fires: ["CannotLock", "NoQuorum", "NodeDown"], idle, [unreachable: "0+100x30"],
            nodes("connections", "0x30")),
        Incident("two nodes stay paused", fires: ["NoQuorum", "NodeKeepsPausing"], idle, nodes("quarantine_seconds", "60x30", count: 2)),
        Incident("one node stays paused", fires: ["NoSpareNode", "NodeKeepsPausing"], nodes("quarantine_seconds", "60x30", count: 1)),
        Incident("one node has a long pause", fires: ["NoSpareNode"], nodes("quarantine_seconds", "0x4 3600-60x25", count: 1)),
        Incident(
            "one of five nodes keeps evicting", fires: ["NodeKeepsPausing"], nodes("quarantine_seconds", "0x30", count: 5),
            nodes("connections", "1x30", count: 5), nodes("quarantine_seconds", "0x4 61x25", count: 1)),
        Incident("a node evicts every few minutes", fires: ["NodeKeepsPausing"], [evictions: "0x4 1x4 2x4 3x4 4x4 5x5"]),
        Incident("a node evicts once", [evictions: "0x9 1x20"]),
        Incident("one node is down", fires: ["NodeDown", "NoSpareNode"], nodes("connections", "0x30", count: 1)),
        Incident(
            "one of five nodes is down", fires: ["NodeDown"], nodes("quarantine_seconds", "0x30", count: 5),
            nodes("connections", "1x30", count: 5), nodes("connections", "0x30", count: 1)),
        Incident("one process is cut off", fires: ["NodeDown"], in: ["a"], idle, nodes("connections", "0x30")),
        Incident("all nodes restart", nodes("connections", "1x9 0 1x19"), nodes("quarantine_seconds", "0x10 66 6 0x17")),
        Incident("the client was shut down", idle, ["clients": "0x30"], nodes("connections", "0x30")),
        Incident("a lease is lost", fires: ["LeasesLost"], in: ["a"], ["losses_total reason='refused'": "0x9 1x20"]),
        Incident("a shutdown ends a lease", ["losses_total reason='shutDown'": "0x9 1x20"]),
        Incident("a fifth of the extensions fail", fires: ["ExtensionsFail"], [extended: "0+4x30"]),
        Incident("a fifth of the grants need a second round", fires: ["FencingClockWrong"], [granted: "0+5x30"]),
        Incident("a period is missed", fires: ["JobMissed"], in: ["a"], ["job_missed_periods_total": "0x9 1x20"]),
        Incident("a new process finds missed periods", fires: ["JobMissed"], in: ["a"], ["job_missed_periods_total": "_x10 3x20"]),
        Incident("a job is blocked", fires: ["JobOverdue"], [overdue: "0x9 1x20"]),
        Incident("a job is blocked for a minute", [overdue: "0x9 1 0x19"]),
        Incident("a job no longer succeeds", fires: ["JobStale"], [lastSuccess: "0x30"]),
        Incident("one process has left a job", in: ["a"], [lastSuccess: "0x30", period: "0x30"]),
        Incident("a job is retired, or all processes have left it", [lastSuccess: "0x30", period: "0x30"]),
    ]

    private func series(of incident: Incident) -> [[String: String]] {
        var series: [[String: String]] = []
        for (client, instance) in [("requests", "a"), ("requests", "b"), ("jobs", "a"), ("jobs", "b")] {
            let changes = client == "requests" && incident.instances.contains(instance) ? incident.changes : [:]
            for (name, values) in Self.healthy.changes.merging(changes, uniquingKeysWith: { $1 }) {
                let words = name.components(separatedBy: " ")
                let labels = ["job='shop'", "instance='\(instance)'", "client='\(client)'"] + words.dropFirst()
                series.append(["series": "redlock_\(words[0]){\(labels.joined(separator: ","))}", "values": values])
            }
        }
        // The gauges of the whole process show no fault, because of the healthy client.
        for instance in ["a", "b"] {
            for node in 1...3 {
                let labels = "{job='shop',instance='\(instance)',node='\(node)'}"
                series.append(["series": "redlock_node_connections" + labels, "values": "1x30"])
                series.append(["series": "redlock_node_quarantine_seconds" + labels, "values": "0x30"])
            }
        }
        return series
    }

    private func test(of incident: Incident) -> [String: Any] {
        let alerts: [[String: Any]] = incident.alerts.map { ["labels": "{alertname='Redlock\($0)',client='requests'}", "value": 1] }
        // promtool prints a failed query, but not always the name of its test.
        let query = "group by (alertname, client) (count_over_time(ALERTS{alertstate='firing'}[1h])) # \(incident.name)"
        let check: [String: Any] = ["expr": query, "eval_time": "30m", "exp_samples": alerts]
        return ["interval": "1m", "input_series": series(of: incident), "promql_expr_test": [check]]
    }

    @Test func `each rule has an incident here, and is in the runbook`() throws {
        let rules = try Repository.text("Fixtures/monitoring/alerts.yml").matches(of: /alert: *(\S+)/).map { String($0.1) }
        #expect(rules.sorted() == Set(Self.incidents.flatMap(\.alerts)).map { "Redlock" + $0 }.sorted())
        let runbook = try Repository.text("Sources/Redlock/Redlock.docc/Runbook.md")
        #expect(rules.filter { !runbook.contains("`\($0)`") } == [])
    }

    @Test(.long) func `each incident fires exactly its alerts, beside a healthy client`() async throws {
        let file = FileManager.default.temporaryDirectory.appending(path: "alerts-\(UUID().uuidString).json")
        defer { try? FileManager.default.removeItem(at: file) }
        let tests: [String: Any] = ["rule_files": ["\(Self.folder)/alerts.yml"], "tests": Self.incidents.map(test(of:))]
        try JSONSerialization.data(withJSONObject: tests, options: .withoutEscapingSlashes).write(to: file)
        _ = try await Program("promtool").run(["test", "rules", file.path], seconds: 600)
    }

    @Test(.long) func `the alerts have the right annotations, and tell namespaces apart`() async throws {
        _ = try await Program("promtool").run(["test", "rules", "\(Self.folder)/alerts-test.yml"], seconds: 600)
    }
}
