import NIOCore
import RedlockCore

// The problem: a plain URL is moved to a former replica, and the old primary keeps its connections. Old and new connections then
// use different servers, and both grant the lock.
//
// The idea: only a server with replicas has a successor at hand. A client of such a server repeats the lookup of a node that fails
// over, and leaves the server once its URL routes to another primary (C27). Unlike there, a failed lookup changes nothing: the
// replicas may be mere backups, and the URL promises no time within which it switches.

/// Checks that a plain URL still routes to the connected server. Confined to the node's event loop.
final class RouteWatch {
    private weak var client: NodeClient?
    private let link: NodeLink
    /// The connection whose server is being watched; nil if that has never shown a sign of replicas.
    private weak var watched: NodeConnection?
    private var timer: Scheduled<Void>?
    private var lookup: PrimaryLookup?

    /// Makes the watch of a node client; nil for a node that fails over.
    init?(for client: NodeClient) {
        guard client.endpoint.failover == nil else { return nil }
        self.client = client
        link = client.link
    }

    /// The time between two lookups. Clients of a plain node share no lookups, so on a server with many connections they look less
    /// often: 50 times per second in all, until the interval reaches a quarter of Q. From there on the total grows with the number of
    /// clients, because each must look well within a restarted successor's quarantine.
    static func interval(longestLock: Nanoseconds, drift: DriftBound, connections: Int) -> Nanoseconds {
        let usual = FailoverTiming(delay: .zero, longestLock: longestLock, drift: drift).refreshAge
        let paced = min(.milliseconds(20) * Int64(connections), longestLock / 4)
        return max(usual, paced, .milliseconds(100))
    }

    /// Begins to watch the server of a connection that has, had or hides replicas, unless it is watched already.
    func watch(_ connection: NodeConnection) {
        guard watched !== connection, link.isCurrent(connection) else { return }
        stop()
        watched = connection
        scheduleLookup(connections: connection.server?.connectedClients ?? 0)
    }

    func stop() {
        watched = nil
        timer.take()?.cancel()
        lookup.take()?.cancel()
    }

    private func scheduleLookup(connections: Int) {
        let options = link.access.options
        let interval = Self.interval(longestLock: options.longestLock, drift: options.drift, connections: connections)
        let bound = NIOLoopBound(self, eventLoop: link.eventLoop)
        timer = link.eventLoop.scheduleTask(in: .nanoseconds(interval.count)) { bound.value.lookUp(connections: connections) }
    }

    private func lookUp(connections: Int) {
        guard let connection = watched, link.isCurrent(connection) else { return stop() }
        let access = link.access
        let check = PrimaryCheck(endpoint: access.endpoint, slot: 0)
        lookup?.cancel()
        lookup = PrimaryLookup(access, check: check, timeout: access.options.connectTimeout) { _, _ in }
        lookup?.identify(NamedPrimary(epoch: 0, addresses: [access.endpoint.address])) { [weak self] result in
            switch result {
            case .success(let found):
                self?.scheduleLookup(connections: found.server.connectedClients)
                if found.server.runID != connection.server?.runID { self?.leaveIfAlive(connection) }
            case .failure(let fault):
                self?.scheduleLookup(connections: connections)
                if fault.causes.contains(.login) { access.credentialsProvider?.refresh(within: access.options.connectTimeout) { _ in } }
            }
        }
    }

    /// Leaves the connected server if it still answers. Otherwise it may just have restarted, which a holder can survive (F5), and
    /// the link replaces the dead connection by itself.
    private func leaveIfAlive(_ connection: NodeConnection) {
        guard link.isCurrent(connection) else { return }
        link.send(["TIME"]) { [weak client] _ in client?.leaveReroutedServer(over: connection) }
    }
}

extension NodeClient {
    fileprivate func leaveReroutedServer(over connection: NodeConnection) {
        guard link.isCurrent(connection) else { return }
        quarantine.recordRerouting()
        session?.discardOutstandingVotes()
        connection.end(NodeFault(.notServing, "now routes to another server; connecting to that one"))
        delegate?.node(
            id,
            isMisconfigured: "now routes to another server while the previous one still runs, so this client has left that one, "
                + "but others may not have; \(endpoint.spelling.replicatedAdvice)")
    }
}
