import DequeModule
package import NIOCore
package import RedlockCore

/// One connection of a `NodeLink`, from the first attempt to connect until it is closed. It is never reused.
///
/// A `NodeTransport` moves the bytes and reports the events of the socket. The connection performs the `Handshake`,
/// matches replies to requests in its `RequestPipeline`, and passes them to its `ConnectionReader`. All state is confined to
/// the link's event loop.
package final class NodeConnection {
    /// How far the connection has been set up.
    enum Stage {
        /// The server has not accepted the connection yet.
        case connecting
        /// The server has accepted the connection. With TLS, the TLS handshake is under way.
        case accepted
        /// The commands of the `Handshake` are written, and not all are answered.
        case handshaking
        /// The connection takes requests.
        case ready
    }

    let link: NodeLink
    private let decoder: RESPDecoder
    private var destination: Destination
    private var stage = Stage.connecting
    /// The handshake that awaits replies; nil in every other stage.
    private var handshake: Handshake?
    /// The server process that has answered the handshake; nil before that, and after a `bare` handshake.
    private(set) var server: ServerIdentity?
    /// What the handshake has shown about evictions and flushes; nil if it didn't ask, or the replies prove nothing.
    private(set) var keyLossReading: KeyLossReading?
    /// Why the connection was ended from this side; nil if it was not.
    private(set) var fault: NodeFault?
    /// When the DNS query began that gave this connection its address; `distantFuture` if it needed none.
    private(set) var dnsQueryStartedAt = Instant.distantFuture
    /// The lookup of the host name, until the connection is accepted; nil if it needs none.
    private var hostLookup: HostLookup?
    /// The addresses of the host name at which this connection was not accepted. Empty unless the name has several.
    private(set) var otherAddresses: [NodeEndpoint.Address] = []
    /// The latest name that the server was told; nil if it has rejected that name.
    var name: String?
    private var isClosed = false

    // Properties that are used for every reply skip the run-time check for overlapping accesses.

    /// Where bytes are written; nil before the connection is accepted, and after it is closed.
    #if !DEBUG
    @exclusivity(unchecked)
    #endif
    private var wire: (any NodeWire)?
    #if !DEBUG
    @exclusivity(unchecked)
    #endif
    private(set) var pipeline: RequestPipeline
    /// Set from the start of the handshake until the connection is closed, so that the reader may refer to the connection.
    #if !DEBUG
    @exclusivity(unchecked)
    #endif
    private(set) var reader: (any ConnectionReader)?

    init(of link: NodeLink, to destination: Destination) throws(NodeFault) {
        guard let decoder = RESPDecoder() else { throw NodeFault(.notConnected, "cannot be connected to: out of memory") }
        self.link = link
        self.decoder = decoder
        self.destination = destination
        pipeline = RequestPipeline(at: link.access.environment.now())
    }

    private var now: Instant { link.access.environment.now() }

    /// Whether the connection still waits for the address of its host.
    var awaitsDNS: Bool { hostLookup?.isUnderWay == true }
    /// Whether the server has accepted the connection, so that there is a socket to close.
    var isAccepted: Bool { stage != .connecting }
    /// Whether bytes can be written.
    package var isOpen: Bool { wire != nil }
    /// Whether the handshake is done.
    var isReady: Bool { stage == .ready }

    /// When the server's certificate expires, in seconds since 1970; nil without TLS.
    var certificateEnd: Int64? { wire?.certificateEnd }

    /// Closes the connection, and records `fault` as the reason unless there is one already.
    ///
    /// A broken connection is aborted, so that its requests cannot arrive after those of the next connection. They
    /// could take a lock that was released meanwhile.
    func end(_ fault: NodeFault) {
        link.eventLoop.assertInEventLoop()
        if self.fault == nil { self.fault = fault }
        if let hostLookup { link.eventLoop.execute { hostLookup.cancelQueries() } }
        if fault.kind == .closed {
            wire?.close()
        } else {
            wire?.abort()
        }
    }

    /// Ends a silent connection like `end`, but leaves its socket to the link's `AbandonedConnection` if that can undo its requests.
    func abandon(_ fault: NodeFault) {
        link.eventLoop.assertInEventLoop()
        guard self.fault == nil, let wire, let remains = AbandonedConnection(wire, unanswered: pipeline.lockTickets, on: link.eventLoop)
        else { return end(fault) }
        self.fault = fault
        self.wire = nil
        link.abandoned = remains
        remains.closeIfUndone()
        // As for a socket that closes, the end is reported after the caller has finished.
        let bound = NIOLoopBound(self, eventLoop: link.eventLoop)
        link.eventLoop.execute { bound.value.closed() }
    }

    /// Takes `span` off the time for which the server has been silent, because this process did not run.
    ///
    /// Several timers may report the same standstill. Their sum must not excuse the future, or an outage would go unnoticed.
    func excuseSilence(of span: Nanoseconds, at now: Instant) { pipeline.silence.since = min(pipeline.silence.since + span, now) }

    // MARK: The destination

    /// The primary that this connection leads to; nil for a node without failover.
    var location: PrimaryLocation? { destination.location }

    /// The link's endpoint, with the address that this connection leads to.
    var target: NodeEndpoint {
        var target = link.endpoint
        if let location { target.address = location.address }
        return target
    }

    /// The start of the lookup that this connection was opened for, including the connection's own DNS query.
    var lookupStart: LookupStart? {
        var start = destination.lookupStart
        start?.rely(onDNSQueryStartedAt: dnsQueryStartedAt)
        return start
    }

    /// Records that a lookup has found the connected server under another address or epoch.
    func serverWasFound(at location: PrimaryLocation) { destination.location = location }

    // MARK: Writing

    /// Registers lock requests whose bytes are written next.
    func expectReplies(to tickets: ArraySlice<NodeTicket>, at now: Instant) { pipeline.append(locks: tickets, at: now) }

    /// Registers a request whose bytes are written next.
    func expectReply(to request: RequestPipeline.Request, at now: Instant) { pipeline.append(request, at: now) }

    /// Queues the bytes of registered requests for the next `flush()`.
    func write(_ bytes: ByteBuffer) {
        link.eventLoop.assertInEventLoop()
        guard let wire else { return }
        // Under backpressure the bytes are copied. A slice would retain its whole batch until the server reads it.
        wire.write(wire.isWritable ? bytes : ByteBuffer(bytes: bytes.readableBytesView))
    }

    func flush() { wire?.flush() }

    /// Writes and flushes commands, each given as its arguments. Every reply is routed as `request` says.
    func writeCommands(_ commands: [[[UInt8]]], as request: RequestPipeline.Request) {
        link.eventLoop.assertInEventLoop()
        guard let wire else { return }
        var buffer = ByteBufferAllocator().buffer(capacity: 256)
        let voter = link.endpoint.voter
        let now = now
        for arguments in commands {
            pipeline.append(request, at: now)
            buffer.writeCommand(voter.map { arguments.map($0.translating) } ?? arguments)
        }
        wire.write(buffer)
        wire.flush()
    }

    /// Writes commands, and passes all their replies to `completion`, unless the connection ends first. A script that the server lacks
    /// is sent again with its source, as `ScriptFallback` describes.
    func query(_ commands: [[[UInt8]]], then completion: @escaping ([RESPValue]) -> Void) {
        var replies: [RESPValue] = []
        let collect = { [unowned self] (reply: RESPValue) in
            replies.append(reply)
            guard replies.count == commands.count else { return }
            let fallback = ScriptFallback(commands, replies: replies)
            guard !fallback.remaining.isEmpty else { return completion(fallback.settled) }
            query(fallback.remaining) { completion(fallback.settled + $0) }
        }
        writeCommands(commands, as: .query(collect))
    }

    // MARK: Events from the transport

    /// Reports when the DNS query began that gives this connection its address, by the client's clock. A transport calls
    /// this before `accepted(over:at:)`.
    package func reliesOnDNSQuery(startedAt: Instant) { dnsQueryStartedAt = startedAt }

    /// Reports the lookup that resolves the host name, which is cancelled if the connection ends before it is accepted.
    func resolvesHost(with lookup: HostLookup) { hostLookup = lookup }

    /// Reports the addresses of the host name. A transport calls this before `accepted(over:at:)`.
    package func hostResolved(to addresses: [SocketAddress]) {
        let distinct = Set(addresses.compactMap(NodeEndpoint.Address.init))
        if distinct.count > 1 { otherAddresses = Array(distinct) }
    }

    /// Reports that the server has accepted the connection. Nothing is written to `wire` before `ready()`.
    package func accepted(over wire: any NodeWire, at address: SocketAddress? = nil) {
        link.eventLoop.assertInEventLoop()
        self.wire = wire
        stage = .accepted
        hostLookup = nil
        otherAddresses.removeAll { $0 == address.flatMap(NodeEndpoint.Address.init) }
        // The link may have abandoned this connection in the meantime.
        guard link.isUsing(self) else { return wire.close() }
        link.owner?.serverDidAccept(self)
    }

    /// Reports that the transport, including TLS, is ready for the first byte. This starts the Redis handshake.
    package func ready() {
        link.eventLoop.assertInEventLoop()
        let handshake = link.makeHandshake()
        self.handshake = handshake
        name = link.clientName
        stage = .handshaking
        if !isClosed { reader = link.owner?.makeReader(for: self) }
        writeCommands(handshake.commands.map { $0.map { Array($0.utf8) } }, as: .handshake)
    }

    /// Reports that the attempt to connect failed before the server accepted it.
    package func couldNotConnect(_ reason: NodeFault) {
        link.eventLoop.assertInEventLoop()
        link.connectionDidEnd(self, because: fault ?? reason)
    }

    /// Parses bytes that have arrived from the server, and routes the replies that are now complete.
    package func received(_ bytes: ByteBuffer) {
        link.eventLoop.assertInEventLoop()
        guard fault == nil else { return }
        let now = now
        let reader = reader
        // Only whole replies are progress: a node that sends fragments is replaced like one that sends nothing.
        var hadReplies = false
        let reply = decoder.tape
        do {
            try decoder.feed(bytes)
            while try decoder.next() {
                pipeline.silence.since = now
                hadReplies = true
                try route(reply, through: reader, at: now)
            }
        } catch {
            end(error)
        }
        if hadReplies { link.connectionDidAnswer(self) }
        reader?.didFinishReading(hadReplies: hadReplies, at: now)
    }

    /// Passes one reply to the reader, and to the handler of its request. A reply to a group of locks is passed on lock by lock.
    ///
    /// - Throws: if the connection must be closed.
    private func route(_ reply: ReplyTape, through reader: (any ConnectionReader)?, at now: Instant) throws(NodeFault) {
        if stage == .ready, reader?.takeMessage(reply) == true { return }
        // A login can expire. Only a new connection gets fresh credentials, and selects the database again.
        if let head = reply.head, head.kind == .error, stage == .ready, reply.hasPrefix(head, "NOAUTH") { throw .loggedOut }
        let count = pipeline.nextGroupSize
        // Only an error is a reply for all requests of a group. Any other single value must not pass for their votes.
        let hasElements = count > 1 && reply.head?.kind != .error
        guard !hasElements || reply.isFlatArray(of: count) else { throw .unlikeRedis }
        for index in 0..<count {
            if hasElements { reply.select(element: index) }
            try answerNextRequest(with: reply, through: reader, at: now)
        }
    }

    private func answerNextRequest(with reply: ReplyTape, through reader: (any ConnectionReader)?, at now: Instant) throws(NodeFault) {
        guard let request = pipeline.takeAnswered(at: now) else {
            throw NodeFault(.protocolViolation, "sent a reply to nothing")
        }
        try reader?.read(reply, to: request, at: now)
        switch request {
        case .lock, .clockCheck, .roleCheck, .markerCheck, .countCheck: break
        case .plain(let commands): commands.receive(reply.value())
        case .query(let handleReply): handleReply(reply.value())
        case .handshake: try receiveHandshakeReply(reply, at: now)
        }
    }

    private func receiveHandshakeReply(_ reply: ReplyTape, at now: Instant) throws(NodeFault) {
        server = try handshake?.receive(reply.value(), at: now)
        guard handshake?.isComplete == true else { return }
        keyLossReading = handshake?.keyLossReading
        handshake = nil
        stage = .ready
        link.connectionDidFinishHandshake(self)
    }

    /// Reports that the socket has closed.
    package func closed() {
        link.eventLoop.assertInEventLoop()
        guard !isClosed else { return }
        isClosed = true
        wire = nil
        let unanswered = abandonRequests()
        // The link counts as down before the lost requests are reported, so that nobody writes to this connection.
        link.connectionDidEnd(self, because: fault ?? hangUpFault)
        reader.take()?.connectionClosed(unanswered: unanswered)
    }

    /// Fails the commands that tasks await, and returns the lock requests that will not be answered.
    private func abandonRequests() -> [NodeTicket] {
        let tickets = pipeline.lockTickets
        for case .plain(let commands) in pipeline.requests {
            commands.fail(fault ?? NodeFault(.notConnected, "closed the connection before it responded"))
        }
        pipeline.removeAll()
        return tickets
    }

    // MARK: Diagnostics

    /// The fault to report if the server closes the connection without a message, with the likely cause at this stage.
    private var hangUpFault: NodeFault {
        let spelling = link.endpoint.spelling
        let proxy = spelling.proxyAdvice.map { "; \($0)" } ?? ""
        return switch (stage, link.endpoint.tls, link.endpoint.address) {
        case (.connecting, _?, _), (.accepted, _?, _):
            NodeFault(
                .tls,
                "closed the connection during the TLS handshake: it has too many clients (raise maxclients), or "
                    + NodeFault.mayNotSpeakTLS(spelling), causes: [.noTLSReply], symptoms: [.hangsUp.suggesting(spelling.adviceWithoutTLS)])
        case (.handshaking, nil, .host):
            NodeFault(
                .notConnected,
                "closed the connection while it was being set up; if it wants TLS on this port, \(spelling.turnTLSOn)\(proxy)",
                symptoms: [.hangsUp.suggesting("if the port needs TLS, \(spelling.turnTLSOn)")])
        case (.handshaking, _, _):
            NodeFault(.notConnected, "closed the connection while it was being set up\(proxy)", symptoms: [.hangsUp])
        case (.connecting, nil, _), (.accepted, nil, _), (.ready, _, _):
            NodeFault.hungUp
        }
    }

    /// The symptom of a connect timeout.
    var silence: Symptom {
        let awaitsTLS = stage == .accepted && link.endpoint.tls != nil
        return .silent.suggesting(awaitsTLS ? link.endpoint.spelling.adviceWithoutTLS : nil)
    }

    /// The end of the error message for a connect timeout: how far the server got. Empty if it accepted no connection.
    var connectTimeoutHint: String {
        switch (stage, link.endpoint.tls) {
        case (.connecting, _): ""
        case (.accepted, _?):
            "; it accepts connections and does not respond: it is stalled, or \(NodeFault.mayNotSpeakTLS(link.endpoint.spelling))"
        default: "; it accepts connections and does not respond"
        }
    }
}

extension NodeEndpoint.Address {
    /// The TCP address of a socket; nil for a Unix socket.
    fileprivate init?(_ socket: SocketAddress) {
        guard let host = socket.ipAddress, let port = socket.port else { return nil }
        self = .host(host, port: port)
    }
}
