import Logging
import RedlockCore
import RedlockNode

/// Whether the nodes are fit for locks, and whether all their clients agree. Operators are told.
extension NodeGroup {
    /// A node has connected, or lost its connection.
    mutating func changed(_ id: NodeID, isUp: Bool, at now: Instant) {
        let node = nodes[id.index]
        if isUp {
            logger.log(.debug, "a node is up", node: node.endpoint)
            preflight(node)
            // The greeting tells the node's clock too, but on a busy machine its answer is read late.
            node.verify()
            if node.writeFault != nil { node.probeWrites(on: probeKey) }
            compareClients(at: node)
        } else {
            logger.log(.debug, "a node is down", node: node.endpoint, reason: node.fault?.detail)
        }
        health.heard(from: id)
        let voters = nodes.count { canVote($0, at: now) }
        connecting.node(id, isUp: isUp, voters: voters, isInOutage: health.outageSince != nil, at: now)
        planHealthCheck(at: now)
    }

    /// Checks that the nodes answer and accept writes, and reads their clocks, also while there are no leases.
    func verify() {
        for node in nodes {
            node.verify()
            node.probeWrites(on: probeKey)
            node.publishAdmissionMark()
            node.replacementTimeout = configuration.client.replacementTimeout
        }
    }

    /// A key that the user may write, and that nobody locks.
    private var probeKey: String { "\(configuration.settings.keyPrefix)redlock.probe:\(String(handovers.id, radix: 16))" }

    func warn(thatClockOf id: NodeID, wasSetBy step: Nanoseconds) {
        logger.log(
            .warning, "the clock of a node was set, which can end locks early; adjust clocks slowly, as chrony does",
            node: nodes[id.index].endpoint, reason: "set by \(step)")
    }

    // MARK: Servers

    /// Decides which servers may vote, after one more has connected. Logs each warning once.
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
        for warning in Preflight.warnings(about: server, isQuarantined: configuration.client.quarantine != nil)
        where warned.insert("\(node.endpoint) \(warning)").inserted {
            logger.log(.warning, "a node is not safe to lock on", node: node.endpoint, reason: warning)
        }
    }

    /// If a server has several names, the first one in the configuration counts. A disconnected server keeps its name, because it
    /// must not vote under two names in one round.
    private func refusalOfSecondName(_ node: NodeClient, _ server: ServerIdentity) -> NodeFault? {
        for other in nodes.prefix(node.id.index) {
            guard let its = other.identity else { continue }
            if let refusal = Preflight.refusal(of: server, beside: its, named: other.endpoint.description) { return refusal }
        }
        return nil
    }

    // MARK: Other clients

    /// At least this many clients ask, however many connect at the same time.
    private static let lookers = 100

    /// Asks the first node that is up which clients it has.
    ///
    /// The answer costs the server a few microseconds for each client. If a thousand clients start together, only some of them ask.
    private mutating func compareClients(at node: NodeClient) {
        guard comparesClients, node.refusal == nil, let others = node.identity?.connectedClients else { return }
        comparesClients = false
        guard others <= Self.lookers || handovers.id % UInt64(others) < Self.lookers else { return }
        node.askForClients()
    }

    /// Finds clients whose settings differ, because two such clients can hold the same lock.
    func compare(_ clients: Set<ConnectedClient>, at id: NodeID) {
        let own = configuration.leaseParameters
        // Clients with another prefix use other locks.
        let odd = clients.filter { $0.terms.prefix == own.prefix && $0.terms != own }
        guard let first = odd.min(by: { $0.description < $1.description }) else { return }
        let others = odd.count == 1 ? "" : "; \(odd.count - 1) more clients differ, too"
        logger.log(
            .warning, "another client has other settings, so both can hold the same lock; use the same settings in all clients",
            node: nodes[id.index].endpoint,
            reason: "\(first): \(first.terms.differences(from: own).map(\.description).joined(separator: ", "))\(others)")
    }

    // MARK: Clocks

    /// Says once that the nodes' clocks could not take the place of fencing counters (A5).
    mutating func compareClocks() {
        guard watch?.areClocksApart == false else { return }
        let clocks = nodes.compactMap { node in node.clockOffset.map { (node: node.endpoint, offset: $0) } }.sorted {
            $0.offset < $1.offset
        }
        guard let slow = clocks.first, let fast = clocks.last, fast.offset - slow.offset > configuration.settings.clockTolerance else {
            return
        }
        watch?.areClocksApart = true
        logger.log(
            .warning, "the nodes' clocks are far apart, so fencing tokens can fall; let chrony set all clocks",
            node: fast.node, reason: "\((fast.offset - slow.offset).count / 1_000_000_000) s ahead of \(slow.node)")
    }
}
