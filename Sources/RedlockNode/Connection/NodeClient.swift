package import NIOCore
import NIOSSL
package import RedlockCore

/// One Redis node: its connection, which is made again when it breaks, and the requests on it.
///
/// Requests are answered in order on the connection they were written to. None is ever sent again by this type (C8). All state
/// belongs to the event loop, so everything that is not `async` or marked otherwise must be called there.
package final class NodeClient: @unchecked Sendable {
    package let id: NodeID
    package let endpoint: NodeEndpoint
    package let options: NodeClientOptions
    package let eventLoop: any EventLoop
    let environment: ClientEnvironment
    package weak var delegate: (any NodeClientDelegate)?

    /// How far the connection has come. It is made again forever.
    private enum Link {
        /// Not asked to connect yet.
        case idle
        /// A connection is being made, with TLS and handshake. Nil while somebody is asked for the credentials.
        case connecting(NodeConnection?)
        /// The handshake is done.
        case up(NodeConnection)
        /// Up, but requests go unanswered. So another connection is being made to take its place.
        case replacing(NodeConnection, with: NodeConnection?)
        /// The last connection has failed. The next one is made later.
        case waiting(Scheduled<Void>)
        /// Final.
        case closed
    }

    @exclusivity(unchecked) private var link = Link.idle
    /// Why there is no connection; nil while it is up.
    private var linkFault: NodeFault? = NodeFault(.notConnected, "is not connected yet")
    /// How many connections have failed in a row.
    private var failures = 0
    private var jitter: Jitter
    /// Why the owner refuses this server. It is then not asked for locks. Decided in `nodeChanged` for each connection.
    @exclusivity(unchecked) package var refusal: NodeFault? {
        didSet { if oldValue == nil { lookAgainWhileRefused() } }
    }
    /// The last error with which the node answered a lock request on this connection.
    @exclusivity(unchecked) package internal(set) var lastLockError: NodeFault?
    /// Why the server refuses every write; nil if it accepts them. Kept across connections until a write succeeds.
    @exclusivity(unchecked) package internal(set) var writeFault: NodeFault?
    @exclusivity(unchecked) var quarantine: NodeQuarantine

    private let tlsContext: TLSContext?
    private let provider: CredentialsProvider?
    private var mayDoubtFrom = Instant.distantPast
    /// How long a request may stay unanswered before a second connection is made. The owner lowers it for short leases.
    @exclusivity(unchecked) package var replacementTimeout: Nanoseconds
    private var adaptiveTimeout = AdaptiveTimeout()
    /// How long the node took to tell its clock the last time. The owner removes what it has read.
    @exclusivity(unchecked) package var roundTrip: Nanoseconds?
    private var upSince = Instant(nanoseconds: .max)
    /// All is known about the server that a vote needs which it gave before this instant.
    @exclusivity(unchecked) var verifiedAt = Instant.distantPast
    @exclusivity(unchecked) var awaitingVerification: [(askedAt: Instant, body: () -> Void)] = []
    /// When it last left a mark for clients that connect later.
    var markedAt = Instant.distantPast
    /// Those who wait for a connection, or for the reason why there is none.
    var awaitingConnection: [CheckedContinuation<NodeFault?, Never>] = []

    /// - Throws: if a certificate file of the endpoint cannot be used.
    package convenience init(
        _ endpoint: NodeEndpoint, id: NodeID = NodeID(0), options: NodeClientOptions = NodeClientOptions(), on eventLoop: any EventLoop,
        in environment: ClientEnvironment = .real
    ) throws(NodeFault) {
        let tls = try endpoint.tls.map { options throws(NodeFault) in try TLSContext(options, for: endpoint.tlsServerName) }
        self.init(endpoint, id: id, options: options, on: eventLoop, in: environment, tls: tls)
    }

    /// Another client of the same server, which only listens to `inbox`. It reads no certificates, because that takes time on the event loop.
    package convenience init(listeningTo inbox: UInt64, beside node: NodeClient) {
        var options = node.options
        options.handshakeKind = .listening(to: inbox)
        self.init(node.endpoint, id: node.id, options: options, on: node.eventLoop, in: node.environment, tls: node.tlsContext)
    }

    private init(
        _ endpoint: NodeEndpoint, id: NodeID, options: NodeClientOptions, on eventLoop: any EventLoop, in environment: ClientEnvironment,
        tls: TLSContext?
    ) {
        self.id = id
        self.endpoint = endpoint
        self.options = options
        self.eventLoop = eventLoop
        self.environment = environment
        self.replacementTimeout = options.replacementTimeout
        self.quarantine = NodeQuarantine(quarantine: options.quarantine, longestLock: options.longestLock, drift: options.drift)
        self.jitter = Jitter(seed: environment.seed())
        self.provider =
            if case .provider(let ask)? = endpoint.login {
                CredentialsProvider(ask, on: eventLoop, runUserCode: environment.runUserCode)
            } else { nil }
        self.tlsContext = tls
    }

    package var isUp: Bool {
        switch link {
        case .up, .replacing: true
        case .idle, .connecting, .waiting, .closed: false
        }
    }

    /// The connection that takes requests, or will.
    var connection: NodeConnection? {
        switch link {
        case .up(let connection), .replacing(let connection, _): connection
        case .connecting(let connection): connection
        case .idle, .waiting, .closed: nil
        }
    }

    private var replacement: NodeConnection? { if case .replacing(_, let replacement) = link { replacement } else { nil } }

    /// The current server process, or the last one.
    package var identity: ServerIdentity? { quarantine.server }

    /// Why the node cannot be used now, or its votes do not count; nil if all is well.
    package var fault: NodeFault? {
        if let fault = linkFault ?? refusal ?? quarantine.fault(at: environment.now()) { return fault }
        guard let connection, connection.requests >= options.inFlightLimit else { return nil }
        return NodeFault(.overloaded, "has \(options.inFlightLimit) requests unanswered and gets no more until it answers")
    }

    /// Connects, and reconnects whenever the connection is lost. May be called from anywhere.
    package func start() {
        eventLoop.execute { if case .idle = self.link { self.connect() } }
    }

    /// Closes the connection for good. Open requests end as unknown. May be called from anywhere, more than once.
    package func close() {
        eventLoop.execute {
            let fault = NodeFault(.closed, "was closed by this program")
            let connections = [self.replacement, self.connection]
            if case .waiting(let retry) = self.link { retry.cancel() }
            (self.link, self.linkFault) = (.closed, fault)
            for connection in connections { connection?.end(fault) }
            self.awaitingVerification.removeAll()
            self.provider?.close()
            self.answerWaiters(fault)
        }
    }

    // MARK: Requests

    /// All that the node has not answered, with the client's own questions.
    package var unanswered: Int { connection?.inFlight ?? 0 }

    /// How many new attempts the node can take; with 0, `fault` says why. Releases are always taken while the node is up. There are
    /// never more of them than attempts.
    package var capacity: Int {
        guard let connection, acceptsLeaseRequests else { return 0 }
        return max(options.inFlightLimit - connection.requests, 0)
    }

    /// How many new attempts the node would answer within `span`, going by how fast it answered lately.
    ///
    /// Requests that have to wait for longer, at the node or until this process reads their answers, would use up their time. A few are always
    /// worth trying.
    package func promptCapacity(within span: Nanoseconds) -> Int {
        guard let connection, acceptsLeaseRequests else { return 0 }
        var inTime = 64
        if let (answers, time) = connection.pace {
            // The way there and back takes its time also for a node that has nothing to do.
            let work = max((time - (quarantine.clock.roundTrip ?? .zero)).count / 1_000, 1)
            inTime = max(Int(clamping: Int64(answers) * (min(span, .seconds(60)).count / 1_000) / work), 16)
        }
        return min(inTime, options.inFlightLimit / 4 + 1) - connection.requests
    }

    /// Whether attempts can count on the node. If not, it may still answer fast.
    package var givesVotes: Bool {
        guard isUp, refusal == nil, connection?.givesVotes == true else { return false }
        return !quarantine.isDoubtful || quarantineEnd(at: environment.now()) == nil
    }

    /// Whether it lets this client stand in line.
    package func allowsEnqueue(at now: Instant) -> Bool { connection.map { now >= $0.allowsEnqueueFrom } ?? false }

    /// Since when the node has answered nothing, although it was asked.
    package var silentSince: Instant? { connection.flatMap { $0.inFlight > 0 ? $0.lastProgress : nil } }

    /// Whether the node takes extensions, and second rounds for fencing tokens. They have their own room, so that many new attempts
    /// cannot cost a lease.
    package var acceptsLeaseRequests: Bool {
        guard let connection, isUp, refusal == nil else { return false }
        return connection.requests < max(options.inFlightLimit, 64) * 4
    }

    /// Writes this node's share of a batch, with one flush. Nothing may come between the commands of a handshake.
    package func write(_ batch: borrowing CommandBatch) {
        if isUp { connection?.write(batch, for: id) }
    }

    /// When `check` has something to do, if no answer comes before.
    package var checkAt: Instant? {
        guard let connection, connection.fault == nil, connection.inFlight > 0, isUp else { return nil }
        let end = connection.lastProgress + longestSilence(of: connection)
        guard case .up = link else { return end }
        return min(
            end, max(connection.lastProgress + replacementTimeout * adaptiveTimeout.factor(at: connection.lastProgress), mayDoubtFrom))
    }

    /// Longer while everything is slow. The next connection would only cost both sides more than the answers do.
    private func longestSilence(of connection: NodeConnection) -> Nanoseconds {
        options.stallTimeout * adaptiveTimeout.factor(at: connection.lastProgress)
    }

    /// Checks a connection that leaves requests unanswered. The owner calls this at `checkAt`.
    ///
    /// The network may have forgotten the connection while new ones work. So a second connection is made, and replaces the first
    /// after its handshake. A healthy first connection answers before that.
    ///
    /// - Parameter due: when this should have been called; nil for `checkAt`.
    package func check(at now: Instant, due: Instant? = nil) {
        guard let connection, let checkAt, now >= checkAt else { return }
        let lateness = now - (due ?? checkAt)
        if adaptiveTimeout.ran(late: lateness, at: now) {
            // In this time the process did not run. The node's answers may be here, unread, and it may run on the same busy machine.
            connection.lastProgress = connection.lastProgress + lateness
            mayDoubtFrom = now + replacementTimeout
        } else if now - connection.lastProgress >= longestSilence(of: connection) {
            connection.end(NodeFault(.stalled, "has not answered for \(longestSilence(of: connection)); connecting again"))
        } else {
            mayDoubtFrom = now + options.connectTimeout * adaptiveTimeout.factor(at: now)
            replace()
        }
    }

    /// How late this process ran in the last seconds; zero if it was punctual.
    package func lateness(at now: Instant) -> Nanoseconds { adaptiveTimeout.lateness(at: now) }

    /// Sends a command that is not about a lock. An answer that does not come, or is an error, changes nothing. Returns false without a connection.
    @discardableResult
    package func send(_ command: [String], then read: @escaping (RESPValue) -> Void = { _ in }) -> Bool {
        guard let connection, isUp else { return false }
        connection.writeCommands([command.map { Array($0.utf8) }], as: .question(read))
        return true
    }

    /// Asks which other clients are connected. The owner gets the answer.
    package func askForClients() {
        send(["CLIENT", "LIST"]) { reply in
            if let list = reply.text { self.delegate?.node(self.id, isUsedBy: ConnectedClient.all(in: list)) }
        }
    }

    /// How far the server's wall clock is ahead of ours; nil if it never said.
    package var clockOffset: Nanoseconds? { quarantine.clock.offset ?? identity?.clock }

    // MARK: Connection

    private func connect() {
        link = .connecting(nil)
        askForCredentials()
    }

    /// Makes a second connection that takes the place of the first.
    func replace() {
        guard case .up(let connection) = link else { return }
        link = .replacing(connection, with: nil)
        askForCredentials()
    }

    private func askForCredentials() {
        guard let provider else { return open() }
        provider.ask(within: options.connectTimeout) { [weak self] fault in
            guard let self else { return }
            switch self.link {
            case .connecting(nil), .replacing(_, with: nil): if let fault { self.ended(nil, because: fault) } else { self.open() }
            default: break  // not needed any more
            }
        }
    }

    private func open() {
        do {
            let connection = try NodeConnection(client: self)
            if case .replacing(let doubted, _) = link {
                link = .replacing(doubted, with: connection)
            } else {
                link = .connecting(connection)
            }
            limit(connection, since: environment.now())
            guard let tlsContext else { return dial(connection, tls: nil) }
            tlsContext.withCurrent(on: eventLoop, within: options.connectTimeout / 4) { tls in
                if self.isUsing(connection) { self.dial(connection, tls: tls) }
            }
        } catch {
            ended(nil, because: error)
        }
    }

    private func dial(_ connection: NodeConnection, tls: NIOSSLContext?) {
        // Longer than `limit`, because that timer does not know how late this process runs.
        environment.transport.connect(connection, to: endpoint, tls: tls, within: options.connectTimeout * 4, on: eventLoop)
    }

    /// What a new connection begins with.
    var handshake: Handshake {
        Handshake(
            credentials: provider?.latest ?? endpoint.credentials, database: endpoint.database, clientName: options.clientName,
            handshakeKind: options.handshakeKind)
    }

    /// Gives a connection up that takes too long to make. The time passes in steps, so it is longer if this process runs late.
    ///
    /// After a failure, the next connection gets more time, but only to answer. Before it is accepted, a client that waits for long would find
    /// out late that the node is back.
    private func limit(_ connection: NodeConnection, since start: Instant, step: Int64 = 1) {
        let (pause, planned) = (options.connectTimeout / 8, environment.now() + options.connectTimeout / 8)
        let bound = NIOLoopBound(connection, eventLoop: eventLoop)
        eventLoop.scheduleTask(in: .nanoseconds(pause.count)) {
            let (connection, now) = (bound.value, self.environment.now())
            guard self.isUsing(connection), self.replacement === connection || !self.isUp else { return }
            // One late timer explains no outage. Half of the time that connecting may take does.
            if self.adaptiveTimeout.ran(late: now - planned, at: now), !self.isUp,
                now - start - pause * step > self.options.connectTimeout / 2
            {
                self.linkFault = .tooBusy
            }
            let factor = connection.isAccepted ? self.adaptiveTimeout.factor(at: now) : 1
            guard step >= 8 * factor else { return self.limit(connection, since: start, step: step + 1) }
            self.giveUp(connection, after: self.options.connectTimeout * factor, since: start, at: now)
        }
    }

    private func giveUp(_ connection: NodeConnection, after span: Nanoseconds, since start: Instant, at now: Instant) {
        if connection.isAccepted { adaptiveTimeout.limitWasTooShort(at: now) }
        let isOurFault = now - start > span * 3 / 2
        let late = NodeFault(.notConnected, "did not finish connecting within \(span)\(connection.missing)")
        connection.end(isOurFault ? .tooBusy : HostLookup.isUnderWay(for: endpoint) ? .slowLookup : late)
        // One that nobody has accepted yet cannot be closed.
        if !connection.isAccepted { ended(connection, because: connection.fault) }
    }

    // MARK: Told by the connection

    func isUsing(_ connection: NodeConnection) -> Bool { self.connection === connection || replacement === connection }

    /// The handshake is done. A short one does not tell which server this is, so no lock may be requested.
    func established(_ connection: NodeConnection, as server: ServerIdentity?) {
        guard replacement === connection else { return use(connection, to: server) }
        // A slow server answers on both connections at the same moment. The first is then the better one, because nothing is lost
        // on it.
        let replacement = NIOLoopBound(connection, eventLoop: eventLoop)
        eventLoop.scheduleTask(in: .milliseconds(5)) { self.use(replacement.value, to: server) }
    }

    private func use(_ connection: NodeConnection, to server: ServerIdentity?) {
        guard isUsing(connection) else { return }
        if let server {
            quarantine.meet(server)
            watchForAdmission(of: server)
            lookAgainWhileRefused()
        } else {
            refusal = NodeFault(.unfit, "was not greeted as a node and is asked for no locks")
        }
        // Another one if this one takes its place.
        let former = self.connection
        link = .up(connection)
        if former !== connection {
            awaitingVerification.removeAll()
            former?.end(NodeFault(.stalled, "left requests unanswered on a connection that was replaced"))
        }
        (linkFault, lastLockError, upSince) = (nil, nil, environment.now())
        delegate?.nodeChanged(id, isUp: true)
        answerWaiters(nil)
        // Whatever happens to its clock from now on shows.
        if !options.handshakeKind.isListening { readClock(at: environment.now()) }
        publishAdmissionMark()
    }

    /// A reply came in, so a connection that was doubted is a good one.
    func heard(from connection: NodeConnection) {
        guard case .replacing(let doubted, let replacement) = link, doubted === connection else { return }
        adaptiveTimeout.limitWasTooShort(at: environment.now())
        link = .up(doubted)
        replacement?.end(NodeFault(.closed, "was not needed"))
    }

    /// The connection is gone, or could not be made. It reports its unanswered requests itself.
    func ended(_ connection: NodeConnection?, because reason: NodeFault?) {
        switch link {
        case .replacing(let doubted, let replacement) where replacement === connection:
            link = .up(doubted)
            return
        case .replacing(let doubted, let replacement) where doubted === connection:
            link = .connecting(replacement)
        case .up(let current) where current === connection:
            // Something may accept connections and close each at once. Then the waits must grow, too.
            if environment.now() - upSince >= options.reconnect.cap { failures = 0 }
            connectLater()
        case .connecting(let current) where current === connection:
            connectLater()
        default: return
        }
        awaitingVerification.removeAll()
        linkFault = reason ?? NodeFault(.notConnected, "closed the connection")
        // Also after the first failure to connect, because the node's state is known then.
        delegate?.nodeChanged(id, isUp: false)
        answerWaiters(fault)
    }

    private func connectLater() {
        failures += 1
        let wait = options.reconnect.steadyDelay(afterFailures: failures, random: jitter.next())
        link = .waiting(eventLoop.scheduleTask(in: .nanoseconds(wait.count)) { self.connect() })
    }
}
