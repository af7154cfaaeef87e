import Logging
import RedlockCore
import RedlockNode

/// Checks that the nodes are fit for locks and that their clients' settings agree, and logs what operators must fix.
extension NodeGroup {
    /// Handles a node that has connected or lost its connection.
    mutating func connectionChanged(of id: NodeID, isUp: Bool, at now: Instant) {
        let node = nodes[id.index]
        if isUp {
            logger.log(.debug, "a node is up", node: node.endpoint)
            preflight(node)
            // The handshake reports the node's clock too, but on a busy machine its reply is read late.
            node.verify()
            if node.writeFault != nil { node.probeWrites(on: probeKey) }
            compareClients(at: node)
        } else {
            logger.log(.debug, "a node is down", node: node.endpoint, reason: node.fault?.detail)
        }
        health.recordAnswer(from: id)
        let voters = nodes.count { canVote($0, at: now) }
        connectionGate.node(id, isUp: isUp, voters: voters, isInOutage: health.outageSince != nil, at: now)
        planHealthReport(at: now)
    }

    /// Checks that the nodes answer and accept writes, and reads their clocks, also while there are no leases.
    func sendHeartbeats() {
        for node in nodes {
            node.verify()
            node.probeWrites(on: probeKey)
            node.publishAdmissionMark()
            node.replacementTimeout = configuration.client.replacementTimeout
        }
    }

    /// The key with which the client tests whether a node accepts writes. It has the client's key prefix, so the
    /// ACL allows it, and nobody locks it.
    private var probeKey: String { "\(configuration.settings.keyPrefix)redlock.probe:\(String(handovers.id, radix: 16))" }

    func warnOfClockStep(on id: NodeID, by step: Nanoseconds) {
        logger.log(
            .warning, "the clock of a node was set, which can end locks early; adjust clocks slowly, as chrony does",
            node: nodes[id.index].endpoint, reason: "set by \(step)")
    }

    // MARK: Servers

    /// Decides again which servers are fit to vote, because `node` has connected and may duplicate another. Logs each
    /// warning once for each server process.
    private mutating func preflight(_ node: NodeClient) {
        guard let server = node.identity else { return }
        for node in nodes {
            guard let server = node.identity else { continue }
            let refusal = Preflight.refusal(of: server) ?? refusalOfSecondName(node, server)
            if let refusal, refusal != node.refusal {
                logger.log(.error, "a node cannot be used", node: node.endpoint, reason: refusal.detail)
            }
            node.refusal = refusal
        }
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

    /// Refuses a node whose server is also behind an earlier URL of the configuration, and so would vote twice.
    ///
    /// The earlier node counts even while it is disconnected, because it may already have voted in an open round.
    private func refusalOfSecondName(_ node: NodeClient, _ server: ServerIdentity) -> NodeFault? {
        for other in nodes.prefix(node.id.index) {
            guard let otherServer = other.identity else { continue }
            if let refusal = Preflight.refusal(of: server, beside: otherServer, named: other.endpoint.description) { return refusal }
        }
        return nil
    }

    // MARK: Other clients

    /// Roughly the most clients of one node that run `CLIENT LIST` to compare their settings with the other
    /// clients', however many connect at the same time.
    private static let comparingClientsLimit = 100

    /// Requests `CLIENT LIST` from the first node that connects, to compare the settings of its other clients with ours.
    ///
    /// The answer costs the server a few microseconds for each client. If a thousand clients start together, only some of them ask.
    private mutating func compareClients(at node: NodeClient) {
        guard comparesClients, node.refusal == nil, let others = node.identity?.connectedClients else { return }
        comparesClients = false
        guard others <= Self.comparingClientsLimit || handovers.id % UInt64(others) < Self.comparingClientsLimit else { return }
        node.requestClientList()
    }

    /// Logs a warning if other clients of a node have different settings, because two such clients can hold the same lock.
    func warnOfDifferentSettings(among clients: Set<ConnectedClient>, at id: NodeID) {
        let own = configuration.sharedSettings
        // Clients with another prefix use other locks.
        let differing = clients.filter { $0.settings.prefix == own.prefix && $0.settings != own }
        guard let first = differing.min(by: { $0.description < $1.description }) else { return }
        let others = differing.count == 1 ? "" : "; \(differing.count - 1) more clients differ, too"
        logger.log(
            .warning, "another client has other settings, so both can hold the same lock; use the same settings in all clients",
            node: nodes[id.index].endpoint,
            reason: "\(first): \(first.settings.differences(from: own).map(\.description).joined(separator: ", "))\(others)")
    }

    // MARK: Clocks

    /// Warns once if the nodes' clocks are too far apart to replace lost fencing counters (A5).
    mutating func warnIfClocksDiverge() {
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
