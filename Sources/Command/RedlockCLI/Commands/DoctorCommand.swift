import ArgumentParser
import CommandOutput
import Foundation
import Redlock
import RedlockCore
import RedlockNode

struct DoctorCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "doctor",
        abstract: "Diagnose the nodes and settings, and suggest fixes.",
        usage: "redlock doctor [OPTIONS]",
        discussion: """
            Runs checks on all nodes concurrently, and prints each result as ok, unknown, note, warning or error. A warning or error lists \
            the affected nodes, explains why it matters, and gives the command or redis.conf line that fixes it. A note has the same \
            format but is only advice, for example about persistence, and doesn't affect the exit status.

            To test the user's permissions, doctor writes a test key and counter to each node, and then deletes them. It also examines up \
            to 10,000 keys under the prefix, and some other keys. Its only other write is one that every client makes: it records the \
            current primary of a Sentinel, Cluster or managed node.

            For a read-only user, errors from the quorum and rights checks are expected, because that user can't acquire locks.

            doctor asks every Sentinel or Cluster node in a URL which server is the primary, and shows the responses. It repeats the query \
            to detect a hostname that resolves to multiple servers. For the same reason, it connects to up to \(AddressSurvey.limit) \
            addresses of each standalone node's hostname. It also checks whether the Sentinels or the Cluster could fail over.

            EXAMPLES
              redlock doctor --config /etc/redlock.yaml
              redlock doctor --json | jq -r '.checks[].remedy // empty'

            JSON
              verdict        the most severe level: ok, warning or error
              quorum         the number of nodes needed to hold a lock
              counts         the number of findings at each level: ok, warning, error
              nodes[]        node, state, flavour, version, role, mode, uptime_ms,
                             quarantine_ms, reason, eviction_warning, warnings, and the
                             keys of paused and failover-capable nodes (see redlock
                             help status)
                witnesses[]  each Sentinel or Cluster node in the URL: address, agrees
                             (with the majority), and either id, primary and epoch, or the
                             reason why it reports no primary
              checks[]       each finding: check, level, nodes (empty if it applies to all
                             nodes), detail, why, remedy. An unknown result has the level
                             ok, and "not known" in its detail. A note has the level ok,
                             and a remedy
                check        nodes, reachable, quorum, distinct, role, mode, version,
                             round_trip, budget, memory, persistence, uptime, clock,
                             clients, rights, writes, tls, leftovers, failover (only with
                             a failover-capable node), or jobs (only if jobs are found)

            EXIT STATUS
              0  healthy, or only warnings     64  usage error
              1  warnings, with --strict       74  the output could not be written
              2  errors
            """)

    @Flag(help: "Exit with 1 if there are warnings.")
    var strict = false

    @Flag(help: "Also explain the checks that passed.")
    var explain = false

    @Option(duration: "Your clients' TTL. doctor checks how much of it is left for their work. (default: 30s, or --max-ttl if less)")
    var ttl: Duration?

    @Flag(help: "Print JSON.") var json = false
    @OptionGroup(title: "Nodes") var nodes: NodeOptions

    func run() async throws {
        let deployment = try nodes.deployment()
        let longest = deployment.configuration.maxTTL
        try require(
            (.milliseconds(10)...longest).contains(ttl ?? longest),
            "--ttl is \(ttl?.text ?? ""); it must be 10ms to \(longest.text), the clients' --max-ttl")
        let collector = NodeFactCollector(deployment: deployment)
        let facts = await collector.facts()
        let diagnosis = Diagnosis(
            facts: facts, deployment: deployment, ttl: Nanoseconds(ttl ?? min(.seconds(30), longest)),
            now: Int64(Date().timeIntervalSince1970), jobs: await collector.jobs(in: facts))
        let report = DoctorReport(diagnosis, explains: explain)
        try StandardOutput.write(report, json: json)
        if report.verdict == .error { throw ExitCode(ExitStatus.unhealthy) }
        if report.verdict == .warning, strict { throw ExitCode(ExitStatus.warnings) }
    }
}

/// The output of `redlock doctor`.
struct DoctorReport: Report {
    let verdict: Finding.Level
    let quorum: Int
    let counts: [String: Int]
    let nodes: [NodeRow]
    let checks: [Finding]
    /// Whether the text output also explains the checks that passed (`--explain`).
    private let explains: Bool

    enum CodingKeys: CodingKey { case verdict, quorum, counts, nodes, checks }

    init(_ diagnosis: Diagnosis, explains: Bool = false) {
        let facts = diagnosis.facts
        let findings = diagnosis.findings
        verdict = findings.map(\.level).max() ?? .ok
        quorum = diagnosis.needed
        counts = Finding.Level.allCases.reduce(into: [:]) { counts, level in
            counts[level.rawValue] = findings.count { $0.level == level }
        }
        let votingStatuses = facts.map(diagnosis.votingStatus)
        let refusals = NodeVotingStatus.refusals(votingStatuses, named: facts.map(\.name), mayShareServers: diagnosis.deployment.hasVoters)
        nodes = facts.indices.map { index in
            let fault = facts[index].voteFault ?? refusals[index]
            var row = NodeRow(facts[index].name, votingStatuses[index], fault, countsUnrecordedLoss: true)
            if let server = facts[index].server {
                row.addServerDetails(server, serverWarnings: diagnosis.openWarnings(about: facts[index]))
            }
            if let failover = votingStatuses[index]?.failover { row.addPrimary(failover) }
            if let survey = facts[index].failover?.witnesses, !survey.answers.isEmpty {
                row.witnesses = survey.answers.map { WitnessRow($0, in: survey) }
            }
            return row
        }
        checks = findings
        self.explains = explains
    }

    func lines(width: Int) -> [String] {
        let verdictLine = Terminal.output.styled(summary, Self.style(verdict))
        return findingLines(width: width) + unknownLines(width: width) + witnessLines(width: width) + [verdictLine]
    }

    /// For each node that lists Sentinels or Cluster nodes, a table of their answers.
    private func witnessLines(width: Int) -> [String] {
        nodes.flatMap { node -> [String] in
            guard let witnesses = node.witnesses else { return [] }
            var table = Table("LISTED HOST", "NAMES", "EPOCH")
            for witness in witnesses {
                let cells = [witness.primary, witness.epoch.map { "\($0)" }, witness.reason.map { "nothing: it \($0)" }]
                table.add([witness.address] + cells.compactMap(\.self))
            }
            return [node.node] + table.lines(width: width - 2).map { "  " + $0 }
        }
    }

    /// One line for each finding. Problems are followed by the nodes, why it matters, and how to fix it.
    private func findingLines(width: Int) -> [String] {
        checks.filter { !$0.isUnknown }.flatMap { finding in
            let level = finding.isNote ? "note" : finding.level.rawValue
            var lines = wrapped(finding.detail, width: width, after: level.padded(to: 9) + finding.title.padded(to: 13))
            lines[0] = Terminal.output.styled(level, Self.style(finding.level)) + lines[0].dropFirst(level.count)
            let why = finding.level > .ok || finding.isNote || explains ? finding.why : nil
            for (label, text) in finding.nodes.map({ ("node", NodeRow.label(of: $0)) }) + [("why", why), ("do", finding.remedy)] {
                if let text { lines += wrapped(text, width: width, after: "         " + label.padded(to: 6)) }
            }
            return lines
        }
    }

    /// The checks that could not be made, with each cause said once.
    private func unknownLines(width: Int) -> [String] {
        let unknown = checks.filter(\.isUnknown)
        var seen = Set<String>()
        return unknown.filter { seen.insert($0.detail).inserted }.flatMap { first in
            let alike = unknown.filter { $0.detail == first.detail }
            let title = alike.count == 1 ? first.title : "\(alike.count) checks"
            let names = alike.count == 1 ? "" : " (\(alike.map(\.title).joined(separator: ", ")))"
            let lines = wrapped((first.doubt ?? "") + names, width: width, after: "unknown".padded(to: 9) + title.padded(to: 13))
            return lines + (explains ? alike.flatMap { wrapped($0.why, width: width, after: "         why   ") } : [])
        }
    }

    private var summary: String {
        let problems = [("error", counts["error"] ?? 0), ("warning", counts["warning"] ?? 0)]
        if problems.allSatisfy({ $0.1 == 0 }) {
            if checks.contains(where: \.isNote) { return "0 errors, 0 warnings; see \"note\" above" }
            return "healthy: nothing to fix" + (checks.contains(where: \.isUnknown) ? " in what was examined; see \"unknown\" above" : "")
        }
        return problems.map { "\($1) \($0)\($1 == 1 ? "" : "s")" }.joined(separator: ", ")
    }

    private static func style(_ level: Finding.Level) -> Terminal.Style {
        switch level {
        case .ok: .green
        case .warning: .yellow
        case .error: .red
        }
    }
}
