import NIOCore
package import RedlockCore

/// The state of a node that fails over, for tools and logs.
package struct FailoverStatus: Hashable, Sendable {
    /// Where the connected primary was found.
    package let location: PrimaryLocation
    package let marker: TermMarker
    /// When the term's pause ends, on the client's clock. In the past if its votes count.
    package let votesFrom: Instant
}

/// The lookups of a `NodeClient` whose node fails over. Unused for a plain node.
struct FailoverState {
    /// The lookup for the connection that is being opened.
    var connectLookup: PrimaryLookup?
    /// The periodic lookup that keeps the current connection's votes counting.
    var refreshLookup: PrimaryLookup?
    /// Whether the last periodic lookup failed, perhaps because the provider's credentials have expired.
    var didRefreshFail = false
    /// Whether a reading of the term marker is unanswered on the current connection.
    var isReadingMarker = false
    /// The term of the current connection, or of the last one while there is none.
    var tracker: TermTracker?
    /// The client that subscribes to this node's handovers, which must be on the same server.
    weak var subscription: NodeClient?
    /// For a subscription: the client that finds the node's primary.
    weak var commandClient: NodeClient?
}

/// Follows the primary of a node that fails over, and keeps its `VotingWindow` current. `TermTracker` has the rules.
///
/// A connection is opened where a lookup leads, and takes requests once its term is in the marker. From then on, the client
/// polls the marker, and repeats the lookup unless another client just has. If a lookup leads elsewhere, or none succeeds
/// in time, the connection is closed, and the usual reconnection finds the new primary.
extension NodeClient {
    /// The time bounds of this node's failover rules; nil for a plain node.
    package var failoverTiming: FailoverTiming? {
        endpoint.failover.map { FailoverTiming(delay: $0.delay ?? .zero, longestLock: options.longestLock, drift: options.drift) }
    }

    /// The connected primary and its term; nil for a plain node, and while the node is down.
    package var failoverStatus: FailoverStatus? {
        guard isUp, let location = connection?.location, let tracker = failover.tracker else { return nil }
        return FailoverStatus(location: location, marker: tracker.marker, votesFrom: tracker.window.votesFrom)
    }

    /// Whether this client applies the failover rules. Subscriptions and tools that only inspect a server do not.
    var tracksTerm: Bool { endpoint.failover != nil && options.handshakeKind == .full && options.tracksTerm }

    // MARK: Opening a connection

    /// Finds the address for the next connection, and opens it there.
    func locatePrimaryAndOpen() {
        if options.handshakeKind.isListening {
            openSubscription()
            return
        }
        failover.connectLookup?.cancel()
        let lookup = PrimaryLookup(for: self, timeout: options.connectTimeout)
        failover.connectLookup = lookup
        lookup.locate { [weak self, startedAt = lookup.startedAt] result in
            guard let self, self.state.awaitsCredentials else { return }
            switch result {
            case .success(let location): self.openConnection(at: location, lookupStartedAt: startedAt)
            case .failure(let fault): self.connectionDidEnd(nil, because: fault)
            }
        }
    }

    private func openSubscription() {
        if let location = failover.commandClient?.connection?.location {
            openConnection(at: location, lookupStartedAt: .distantPast)
        } else {
            connectionDidEnd(nil, because: NodeFault(.notConnected, "has no known primary"))
        }
    }

    /// Records a new connection's term in the marker (F2), and then calls `activate`. Its handshake completes the lookup.
    func establishTerm(on connection: NodeConnection, with server: ServerIdentity, then activate: @escaping () -> Void) {
        guard let timing = failoverTiming, let location = connection.location else { return }
        do {
            try requirePrimary(server, at: location)
        } catch {
            connection.end(error)
            return
        }
        let term = Term(server, at: location)
        readMarker(with: recordCommand(for: term, of: server, lookedUp: .zero), on: connection) { result in
            switch result {
            case .success(let reading) where reading.marker.term == term:
                connection.newTracker = TermTracker(timing, reading: reading, lookupStartedAt: connection.lookupStartedAt)
                activate()
            case .success:
                connection.end(NodeFault(.protocolViolation, "returns another term marker than the one that it stored"))
            case .failure(let fault):
                connection.end(fault)
            }
        }
    }

    /// Puts the term of a connection that is being activated into force, and begins to poll its marker.
    func adoptTerm(of connection: NodeConnection) {
        guard let tracker = connection.newTracker.take() else { return }
        let previous = failover.tracker?.marker
        failover.refreshLookup.take()?.cancel()
        failover.isReadingMarker = false
        failover.tracker = tracker
        publishWindow(after: previous, on: connection)
        schedulePoll(of: connection)
    }

    /// Throws unless the server that a lookup led to is a primary, and in a Cluster agrees that it owns the locks' slot.
    func requirePrimary(_ server: ServerIdentity, at location: PrimaryLocation) throws(NodeFault) {
        if server.role == "slave" {
            throw NodeFault(
                .notServing, "leads to a replica at \(location.address.text): a failover is under way, or this is the address for readers")
        }
        guard endpoint.isCluster else { return }
        // After a slot has moved, other nodes briefly report its new owner with an old epoch, which an old term may have had.
        let report = try clusterReport(in: server.clusterNodes ?? .null, from: location.address)
        guard report.witnessID == location.clusterNodeID, report.location.agrees(with: location) else {
            throw NodeFault(
                .notServing, "has no known primary: \(location.address.text) and the other Cluster nodes disagree about its slot")
        }
    }

    /// What a Cluster node's reply says about the owner of this client's hash slot.
    func clusterReport(in reply: RESPValue, from witness: NodeEndpoint.Address) throws(NodeFault) -> WitnessReport {
        let slot = options.clusterSlot ?? ClusterSlots.slot(of: TermMarker.key(prefix: options.keyPrefix).utf8)
        return try WitnessReport(clusterReply: reply, from: witness, slot: slot, prefersHostnames: endpoint.tls != nil)
    }

    // MARK: Polling the marker

    private func schedulePoll(of connection: NodeConnection) {
        guard let timing = failoverTiming else { return }
        let bound = NIOLoopBound(connection, eventLoop: eventLoop)
        eventLoop.scheduleTask(in: .nanoseconds(timing.pollInterval.count)) {
            guard self.isCurrent(bound.value) else { return }
            self.pollMarker(on: bound.value)
            self.reconnectSubscriptionIfElsewhere()
            self.schedulePoll(of: bound.value)
        }
    }

    /// Reads the marker, and makes a lookup unless the marker shows a recent one.
    private func pollMarker(on connection: NodeConnection) {
        guard !failover.isReadingMarker else {
            // The server is silent, perhaps because it was cut off and has been replaced.
            refreshLookup(for: connection)
            return
        }
        failover.isReadingMarker = true
        readMarker(with: ["GET", TermMarker.key(prefix: options.keyPrefix)], on: connection) { result in
            guard self.isCurrent(connection) else { return }
            self.failover.isReadingMarker = false
            if case .success(let reading) = result, self.failover.tracker?.describesServer(reading.marker) == true {
                self.record(reading, on: connection)
                guard self.failover.tracker?.needsLookup(at: self.environment.now()) == true else { return }
            }
            self.refreshLookup(for: connection)
        }
    }

    /// Sends a command that returns the marker, with `TIME` behind it.
    private func readMarker(
        with command: [String], on connection: NodeConnection, then completion: @escaping (Result<TermReading, NodeFault>) -> Void
    ) {
        let askedAt = environment.now()
        var markerReply: RESPValue?
        let handleReply = { [environment] (reply: RESPValue) in
            guard let marker = markerReply else {
                markerReply = reply
                return
            }
            completion(
                Result { () throws(NodeFault) in try TermReading(marker, time: reply, askedAt: askedAt, answeredAt: environment.now()) })
        }
        connection.writeCommands([command, ["TIME"]].map { $0.map { Array($0.utf8) } }, as: .query(handleReply))
    }

    /// Applies a reading of the marker to the current connection's window.
    private func record(_ reading: TermReading, on connection: NodeConnection) {
        // The clock comes first, so that a step cannot shorten the pause.
        connectionDidReadClock(reading.serverTime, askedAt: reading.askedAt, answeredAt: reading.answeredAt)
        let previous = failover.tracker?.marker
        let isNewPause = failover.tracker?.record(reading) == true
        if isNewPause { connection.verifier.discardOutstandingVotes(unanswered: connection.pipeline.count) }
        publishWindow(after: previous, on: connection)
    }

    /// Passes the tracker's window on to the vote checks, and notifies the delegate if the node has failed over.
    private func publishWindow(after previous: TermMarker?, on connection: NodeConnection) {
        guard let tracker = failover.tracker, let location = connection.location else { return }
        quarantine.follow(tracker.window, isFirstTerm: isFirstTerm(tracker.marker))
        guard let previous, previous.term != tracker.marker.term, previous.since != tracker.marker.since else { return }
        delegate?.node(id, didFailOver: FailoverStatus(location: location, marker: tracker.marker, votesFrom: tracker.window.votesFrom))
    }

    /// Whether a term may be the node's first use. A promoted replica is not, even if the marker never reached it.
    package func isFirstTerm(_ marker: TermMarker) -> Bool { marker.isFirst && identity?.wasReplica != true }

    // MARK: Repeating the lookup

    /// Looks up the primary again, unless a lookup is under way.
    private func refreshLookup(for connection: NodeConnection) {
        guard failover.refreshLookup == nil, let timing = failoverTiming, let serverTime = failover.tracker?.serverTime else { return }
        if failover.didRefreshFail, !state.isReplacing { credentialsProvider?.refresh(within: options.connectTimeout) { _ in } }
        let lookup = PrimaryLookup(for: self, timeout: min(options.connectTimeout, timing.lookupValidity))
        failover.refreshLookup = lookup
        let startedAt = lookup.startedAt
        lookup.locate { [weak self, weak lookup] result in
            switch result {
            case .failure(let fault):
                self?.lookupFailed(fault, for: connection)
            case .success(let location) where !location.isSameServer(as: connection.location):
                self?.leave(connection, for: location)
            case .success(let location):
                lookup?.identify(location) { result in
                    switch result {
                    case .failure(let fault): self?.lookupFailed(fault, for: connection)
                    case .success(let server): self?.lookupFound(server, at: location, since: startedAt, after: serverTime, for: connection)
                    }
                }
            }
        }
    }

    /// Handles a periodic lookup that has found a primary.
    ///
    /// - Parameter serverTime: a time of the connection's server that was received before the lookup began.
    private func lookupFound(
        _ server: ServerIdentity, at location: PrimaryLocation, since startedAt: Instant, after serverTime: Nanoseconds,
        for connection: NodeConnection
    ) {
        failover.refreshLookup = nil
        failover.didRefreshFail = false
        guard isCurrent(connection), let known = failover.tracker?.marker.term else { return }
        let term = Term(server, at: location)
        let wasReplica = term.replicationID != known.replicationID && server.hasFormerData
        guard term.runID == known.runID, !wasReplica else {
            leave(connection, for: location)
            return
        }
        connection.location = location
        // This needs no marker, which is unreadable while its hash slot migrates.
        extendWindow(byLookupOf: term, startedAt: startedAt, on: connection)
        readMarker(with: recordCommand(for: term, of: server, lookedUp: serverTime), on: connection) { result in
            guard self.isCurrent(connection) else { return }
            switch result {
            case .success(let reading):
                guard reading.marker.term == term else { return }
                self.record(reading, on: connection)
                self.extendWindow(byLookupOf: term, startedAt: startedAt, on: connection)
            case .failure(let fault):
                self.closeIfExpired(connection, because: fault)
            }
        }
    }

    private func extendWindow(byLookupOf term: Term, startedAt: Instant, on connection: NodeConnection) {
        failover.tracker?.recordLookup(of: term, startedAt: startedAt)
        publishWindow(after: nil, on: connection)
    }

    private func lookupFailed(_ fault: NodeFault, for connection: NodeConnection) {
        failover.refreshLookup = nil
        failover.didRefreshFail = true
        closeIfExpired(connection, because: fault)
    }

    /// Closes a connection whose votes have stopped counting, so that the node is reported as down, with the cause.
    private func closeIfExpired(_ connection: NodeConnection, because fault: NodeFault) {
        guard isCurrent(connection), let window = failover.tracker?.window, environment.now() >= window.countsUntil else { return }
        connection.end(fault)
    }

    private func leave(_ connection: NodeConnection, for location: PrimaryLocation) {
        failover.refreshLookup = nil
        connection.end(NodeFault(.notServing, "has failed over; connecting to the new primary at \(location.address.text)"))
    }

    private func recordCommand(for term: Term, of server: ServerIdentity, lookedUp: Nanoseconds) -> [String] {
        let renameWindow = server.hasFormerData ? .zero : failoverTiming?.renameWindow ?? .zero
        return TermMarker.command(recording: term, lookedUp: lookedUp, renameWindow: renameWindow, prefix: options.keyPrefix)
    }

    private func isCurrent(_ connection: NodeConnection) -> Bool { isUp && self.connection === connection && connection.fault == nil }

    /// Moves the handover subscription to the current primary. A script counts only the subscribers of its own server.
    func reconnectSubscriptionIfElsewhere() {
        guard let subscription = failover.subscription, subscription.isUp, subscription.identity?.runID != identity?.runID else { return }
        subscription.connection?.end(NodeFault(.notServing, "has failed over"))
    }
}

extension Term {
    fileprivate init(_ server: ServerIdentity, at location: PrimaryLocation) {
        self.init(runID: server.runID, replicationID: server.replicationID ?? "none", epoch: location.epoch)
    }
}

extension PrimaryLocation {
    /// Whether both locations lead to the same server, in whatever epoch.
    fileprivate func isSameServer(as other: PrimaryLocation?) -> Bool {
        clusterNodeID == nil ? address == other?.address : clusterNodeID == other?.clusterNodeID
    }
}

extension TermReading {
    /// Parses the replies to a command that returns the marker, and to the `TIME` behind it.
    fileprivate init(_ marker: RESPValue, time: RESPValue, askedAt: Instant, answeredAt: Instant) throws(NodeFault) {
        for case .error(let text) in [marker, time] { throw NodeFault(errorReply: text) }
        guard let marker = marker.text.flatMap(TermMarker.init) else { throw NodeFault(.notServing, "has lost its term marker") }
        guard case .array(let parts) = time, parts.count == 2,
            let seconds = parts[0].text.flatMap({ Int64($0) }), let microseconds = parts[1].text.flatMap({ Int64($0) })
        else { throw NodeFault(.protocolViolation, "does not answer TIME as Redis does") }
        self.init(
            marker: marker, serverTime: .seconds(seconds) + Nanoseconds(1_000) * microseconds, askedAt: askedAt, answeredAt: answeredAt)
    }
}
