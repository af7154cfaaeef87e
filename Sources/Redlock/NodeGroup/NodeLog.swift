import Logging
import RedlockCore
import RedlockNode

/// Logs what operators must know or fix about the nodes.
///
/// All coordinators of a client see the same nodes. So only the first has a `HealthReporter`, and logs what they all see.
struct NodeLog {
    private let nodes: [NodeClient]
    private let configuration: ValidatedConfiguration
    private let logger: LogQueue
    private var reporter: HealthReporter?

    init(of nodes: [NodeClient], _ configuration: ValidatedConfiguration, to logger: LogQueue, isFirst: Bool) {
        self.nodes = nodes
        self.configuration = configuration
        self.logger = logger
        reporter = isFirst ? HealthReporter() : nil
    }

    /// Whether this coordinator reports for its client.
    var isReporting: Bool { reporter != nil }

    mutating func stopReporting() { reporter = nil }

    // MARK: Health

    /// When `reportHealth` is due.
    var dueAt: Instant { reporter?.dueAt ?? .distantFuture }

    mutating func planReport(by instant: Instant) { reporter?.schedule(by: instant) }

    /// Plans a report after the connection timeout, so that a quick reconnection is not logged.
    mutating func planReport(afterChangeAt now: Instant) { planReport(by: now + configuration.client.connectTimeout) }

    /// Logs how the nodes' health has changed since the last report, if a report is due.
    mutating func reportHealth(_ errors: NodeErrors, at now: Instant) {
        guard reporter?.takeIfDue(at: now) == true else { return }
        let health = errors.health
        warnIfClocksDiverge()
        for node in nodes {
            if let fault = health.servingFault(of: node) {
                guard reporter?.noteFailure(of: node.id) == true else { continue }
                logger.log(.warning, "a node is connected but cannot vote", node: node.endpoint, reason: fault.detail)
            } else if health.status(of: node, at: now).serves, reporter?.noteRecovery(of: node.id) == true {
                logger.log(.notice, "a node serves again", node: node.endpoint)
            }
        }
        let voters = health.voters.count
        guard let (level, message) = reporter?.update(voters: voters, of: nodes.count, quorum: configuration.quorum) else { return }
        let report = errors.outage(at: now) ?? errors.nodeReport("\(voters) of \(nodes.count) nodes can vote")
        logger.log(level, message, reason: report.details)
    }

    // MARK: Connections and servers

    func reportConnection(of node: NodeClient) {
        if node.isUp {
            logger.log(.debug, "a node is up", node: node.endpoint)
        } else {
            logger.log(.debug, "a node is down", node: node.endpoint, reason: node.fault?.detail)
        }
    }

    func reportRefusal(_ refusal: NodeFault, of node: NodeClient) {
        logger.log(.error, "a node cannot be used", node: node.endpoint, reason: refusal.detail)
    }

    /// Logs the warnings about a node that has connected, each once for each server process.
    mutating func reportWarnings(about node: NodeClient) {
        guard let server = node.identity else { return }
        if let warning = NodeWarning(aboutCertificateOf: node.endpoint), !node.endpoint.accepts(warning),
            reporter?.noteWarning(warning, about: node.id, runID: server.runID) == true
        {
            logger.log(.warning, "a node's identity is not verified", node: node.endpoint, reason: warning.description)
        }
        for warning in node.serverWarnings where reporter?.noteWarning(warning, about: node.id, runID: server.runID) == true {
            // An impossible uptime costs time after a restart, but no safety.
            let message: Logger.Message = warning.topic == .uptime ? "a node's uptime is unknown" : "a node is not safe to lock on"
            logger.log(.warning, message, node: node.endpoint, reason: warning.description)
        }
    }

    /// Logs what lookups have shown to be wrong with a node.
    func reportMisconfiguration(of id: NodeID, _ warning: String) {
        guard isReporting else { return }
        logger.log(.warning, "a node is not safe to lock on", node: nodes[id.index].endpoint, reason: warning)
    }

    func reportFailover(of id: NodeID, _ outcome: FailoverOutcome, at now: Instant) {
        let node = nodes[id.index]
        let primary = "the primary is \(node.failoverStatus?.location.address.text ?? "unknown")"
        guard case .pause(let obstacle) = outcome else {
            logger.log(
                .notice, "a node has failed over to an heir, which has all locks and votes at once", node: node.endpoint, reason: primary)
            return
        }
        let pause = node.expectedQuarantineLeft(at: now) ?? .zero
        let cause = obstacle.map { "; it is no heir, because \($0.explanation)" } ?? ""
        logger.log(
            .warning, "a node has failed over, and grants no locks until those of its former primary are over", node: node.endpoint,
            reason: "\(primary); \(pause.rounded) left\(cause)")
    }

    /// Logs a warning if other clients of a node have different settings, because two such clients can hold the same lock.
    func warnOfDifferentSettings(among clients: Set<ConnectedClient>, at id: NodeID) {
        guard let mismatch = SettingsMismatch(among: clients, from: configuration.sharedSettings, nodes: configuration.endpoints) else {
            return
        }
        logger.log(.warning, "\(SettingsMismatch.summary)", node: nodes[id.index].endpoint, reason: mismatch.reason)
    }

    // MARK: Clocks

    func warnOfClockStep(on id: NodeID, by step: Nanoseconds) {
        logger.log(
            .warning, "the clock of a node was set, which can end locks early; adjust clocks slowly, as chrony does",
            node: nodes[id.index].endpoint,
            reason: step > .zero ? "set forward by \(TimeText.span(step))" : "set back by \(TimeText.span(.zero - step))")
    }

    /// Warns once if the nodes' clocks are too far apart to replace lost fencing counters (A5).
    private mutating func warnIfClocksDiverge() {
        guard reporter?.areClocksApart == false else { return }
        let clocks = nodes.compactMap { node in node.clockOffset.map { (node: node.endpoint, offset: $0) } }.sorted {
            $0.offset < $1.offset
        }
        guard let slow = clocks.first, let fast = clocks.last, fast.offset - slow.offset > configuration.settings.clockTolerance else {
            return
        }
        reporter?.areClocksApart = true
        logger.log(
            .warning, "the nodes' clocks are far apart, so fencing tokens can fall; let chrony set all clocks",
            node: fast.node, reason: "\((fast.offset - slow.offset).count / 1_000_000_000) s ahead of \(slow.node)")
    }
}
