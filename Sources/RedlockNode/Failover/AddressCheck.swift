import NIOCore
import RedlockCore

// The problem: a plain URL's host name resolves to several independent servers, as a headless Kubernetes Service does. Each client
// connects to whichever address the DNS lists first, and each server grants the same lock.
//
// The idea: the DNS answer that gave a connection its address lists the other addresses too. Before the client first uses a server,
// it makes the lookup of `RouteWatch` at each of them, and ends the connection if it finds an independent primary (C31). The link
// keeps reconnecting, so the client recovers when the name is corrected.
//
// Many names have an address that drops packets, so the connection waits only briefly. A later answer still ends it.

/// Checks that a plain URL's host name resolves to only one primary. Confined to the node's event loop.
final class AddressCheck {
    /// The wait elapses in timer steps, so that a standstill of this process uses up only one of them.
    /// This is how many steps a connection waits for an address that has not accepted the lookup's connection.
    private static let stepsToAccept = 2
    private static let longestStepToAccept = Nanoseconds.milliseconds(50)
    /// How many steps it waits for an address that has, where a server is probably just slow or far away.
    private static let stepsToAnswer = 8

    private let link: NodeLink
    /// The server that has passed the check. A holder must be able to reconnect to it without delay.
    private var approvedRunID: String?
    /// Whether the last complete check has failed. The next one then awaits every lookup, or it would miss a slow server again.
    private var hasRefused = false

    /// The connection whose other addresses are being looked up. A weak reference would slow every retain of the connection.
    private var connection: NodeConnection?
    /// That connection's server; nil until its handshake is done.
    private var server: ServerIdentity?
    private var pendingLookups: [NodeEndpoint.Address: PrimaryLookup] = [:]
    private var otherServers: [ServerIdentity] = []
    /// Puts the connection into use; nil unless it waits for lookups.
    private var activate: (() -> Void)?
    private var timer: Scheduled<Void>?

    /// Makes the check for a link; nil for a node that fails over, whose name may also lead to a former primary.
    init?(of link: NodeLink) {
        guard link.endpoint.failover == nil else { return nil }
        self.link = link
    }

    /// Begins the lookups beside the handshake if they are certain to be needed, which saves their round trips.
    func serverDidAccept(_ connection: NodeConnection) {
        if approvedRunID == nil { lookUpOtherAddresses(of: connection) }
    }

    /// Calls `activate`, or ends a connection whose server shares its name with an independent primary.
    func prepare(_ connection: NodeConnection, then activate: @escaping () -> Void) {
        // An unfit server gets no lock requests, and has a more precise fault.
        guard let server = connection.server, server.runID != approvedRunID, Preflight.refusal(of: server) == nil else {
            return activate()
        }
        if self.connection !== connection { lookUpOtherAddresses(of: connection) }
        self.server = server
        self.activate = activate
        review()
        if self.activate != nil, !hasRefused { scheduleStep(1) }
    }

    func stop() {
        for lookup in pendingLookups.values { lookup.cancel() }
        pendingLookups = [:]
        otherServers = []
        connection = nil
        server = nil
        activate = nil
        timer.take()?.cancel()
    }

    private func lookUpOtherAddresses(of connection: NodeConnection) {
        stop()
        self.connection = connection
        let check = PrimaryCheck(endpoint: link.endpoint, slot: 0)
        // A connection that awaits every lookup must still finish within its own timeout.
        let timeout = link.access.options.connectTimeout * 3 / 4
        for address in connection.otherAddresses.prefix(NodeEndpoint.mostAddressesAsked) {
            let lookup = PrimaryLookup(link.access, check: check, timeout: timeout) { _, _ in }
            pendingLookups[address] = lookup
            lookup.identify(NamedPrimary(epoch: 0, addresses: [address])) { [weak self] result in
                self?.pendingLookups[address] = nil
                if case .success(let found) = result { self?.otherServers.append(found.server) }
                self?.review()
            }
        }
    }

    private func review() {
        guard let server else { return }
        if let refusal = Preflight.refusal(of: server, sharingNameWith: otherServers) { return refuse(server, because: refusal) }
        guard pendingLookups.isEmpty else { return }
        hasRefused = false
        connection = nil
        approve()
    }

    private func approve() {
        timer.take()?.cancel()
        approvedRunID = server?.runID
        activate.take()?()
    }

    private func refuse(_ server: ServerIdentity, because refusal: NodeFault) {
        // After a late answer, the link may have a newer connection to the same server.
        let refused = [connection, link.connection].filter { $0?.server?.runID == server.runID }
        approvedRunID = nil
        hasRefused = true
        stop()
        for connection in refused { connection?.end(refusal) }
    }

    private func scheduleStep(_ step: Int) {
        // The whole wait must leave most of the connect timeout to the connection itself.
        let share = link.access.options.connectTimeout / 20
        let delay = step <= Self.stepsToAccept ? min(Self.longestStepToAccept, share) : share
        let bound = NIOLoopBound(self, eventLoop: link.eventLoop)
        timer = link.eventLoop.scheduleTask(in: .nanoseconds(delay.count)) { bound.value.finishStep(step) }
    }

    private func finishStep(_ step: Int) {
        let lastStep = pendingLookups.values.contains(where: \.isAccepted) ? Self.stepsToAnswer : Self.stepsToAccept
        if step < lastStep { scheduleStep(step + 1) } else { approve() }
    }
}
