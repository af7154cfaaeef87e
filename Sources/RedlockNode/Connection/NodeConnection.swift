import DequeModule
package import NIOCore
import RedlockCore

/// One connection to a node: its handshake, the requests that wait for an answer, and the bytes both ways.
///
/// Belongs to the event loop of its client. A `NodeTransport` reports what happens to its bytes.
package final class NodeConnection {
    /// Something that waits for a reply.
    enum Pending {
        case lock(NodeTicket)
        case plain(PlainCommands)
        case question((RESPValue) -> Void)
        /// The server's time, asked for at this instant. New locks count after it, or after what was asked next.
        case time(Instant, isLast: Bool)
        /// Whether the server was a replica for a moment, and lost its keys. Asked at this instant.
        case mastership(Instant)
        case handshake
    }

    private let client: NodeClient
    private let decoder: RESPDecoder
    private var handshake: Handshake?
    /// Requests in the order of their bytes. The next reply belongs to the first.
    // Overlapping accesses are not checked at run time here, because every reply needs this.
    @exclusivity(unchecked) private var pending = Deque<Pending>()
    @exclusivity(unchecked) private var answers: [NodeAnswer] = []
    /// The first of `answers` that is a new lock. It waits until the server was verified after it, and so do those behind it.
    ///
    /// Scripts could return the server's time and the id of its data with each lock, as a hand-over does. Then no lock would wait. But each
    /// lock would cost the server at least 1.3 times the CPU time (by `INFO commandstats`, with ACQUIRE changed so), and one question here
    /// serves up to 256 requests. A plain `SET NX` cannot return them, so both ways would be needed.
    @exclusivity(unchecked) private var firstHeld: Int?
    /// The questions that end a batch.
    @exclusivity(unchecked) private var questions = 0
    private var handovers: [Handover] = []
    @exclusivity(unchecked) private var wire: (any NodeWire)?
    private var hasEnded = false
    /// How many of `pending` were written while the server might have forgotten locks. Their votes do not count, however late they are read.
    @exclusivity(unchecked) private var askedTooEarly = 0
    /// Set by the transport if it can give up before the connection is accepted.
    var stopConnecting: (() -> Void)?

    private(set) var fault: NodeFault?
    /// When a reply last arrived, or when the oldest unanswered request was written.
    @exclusivity(unchecked) var lastProgress: Instant

    /// How many requests the node answered in which time, until the last one that was watched was answered.
    @exclusivity(unchecked) private(set) var pace: (answers: Int, time: Nanoseconds)?
    /// The request that is watched: how many answers come until its own, how many those were, and when it was written.
    @exclusivity(unchecked) private var watched: (left: Int, all: Int, since: Instant)?

    /// How many new locks were refused since the last grant. Only grants depend on the server's time and data. So it is not asked for them
    /// beside attempts that will probably be refused, too. If one is granted after all, it waits for another answer.
    @exclusivity(unchecked) private var refusals = 0
    /// Locks were requested without these questions.
    @exclusivity(unchecked) private var owesQuestions = false

    /// Whether the latest answer about a lock was a vote, and not an error.
    @exclusivity(unchecked) var givesVotes = true
    /// False once the server has said that this user may not send the write probe.
    var mayProbeWrites = true
    /// From when it may be asked for places in line again after it answered with an error.
    @exclusivity(unchecked) private(set) var allowsEnqueueFrom = Instant.distantPast
    /// The server has not been a replica between its greeting and this instant.
    @exclusivity(unchecked) private var masterUntil = Instant.distantPast
    /// What it said about that the last time. It says the same almost always, and then there is nothing to read.
    private var masterReply: [UInt8] = []

    /// How far the connection has come.
    private enum Stage {
        /// Nobody has accepted it yet.
        case connecting
        /// Accepted; with TLS, its handshake is under way.
        case accepted
        /// The commands of the handshake are written.
        case handshaking
        case ready
    }

    private var stage = Stage.connecting

    init(client: NodeClient) throws(NodeFault) {
        guard let decoder = RESPDecoder() else { throw NodeFault(.notConnected, "cannot be connected to: out of memory") }
        self.client = client
        self.decoder = decoder
        lastProgress = client.environment.now()
    }

    var inFlight: Int { pending.count }
    /// The same without the questions that end a batch.
    var requests: Int { pending.count - questions }
    /// The connection was accepted, so there is one to close.
    var isAccepted: Bool { stage != .connecting }
    var certificateEnd: Int64? { wire?.certificateEnd }

    // MARK: Writing

    private static let clock = ByteBuffer(bytes: CommandBatch.clock)
    private static let clockAndMastership = ByteBuffer(bytes: CommandBatch.clock + CommandBatch.mastership)
    /// To become a replica, drop its keys and be a master again takes a server 20 ms or more. Only with `repl-diskless-sync-delay 0` and a
    /// program that waits for this moment, it was faster: 3 ms.
    private static let shortestDemotion = Nanoseconds.milliseconds(10)

    /// Writes this node's part of a batch. If the connection is closing, the requests end as lost.
    func write(_ batch: borrowing CommandBatch, for node: NodeID) {
        let now = client.environment.now()
        for run in batch.runs where run.nodes.contains(node) {
            if pending.isEmpty { lastProgress = now }
            if watched == nil { watched = (pending.count + run.tickets.count, pending.count + run.tickets.count, now) }
            pending.append(contentsOf: batch.tickets[run.tickets].lazy.map { .lock($0) })
            guard let wire else { continue }
            var end = run.bytes.upperBound
            if run.clockEnd > 0, refusals < 8 {
                end = expectVerification(at: now) ? run.mastershipEnd : run.clockEnd
            } else if run.asksForLocks {
                owesQuestions = true
            }
            guard let bytes = batch.buffer.getSlice(at: run.bytes.lowerBound, length: end - run.bytes.lowerBound) else { continue }
            // A slice would keep the memory of the whole batch until the node reads it.
            wire.write(wire.isWritable ? bytes : ByteBuffer(bytes: bytes.readableBytesView))
            if run.isFull { wire.flush() }
        }
        if now < client.quarantine.restartQuarantineEnd { askedTooEarly = pending.count }
        wire?.flush()
    }

    /// Asks for what the new locks before it depend on: whether the server's clock was set, and whether it was a replica for a moment.
    func verify(at now: Instant) {
        guard let wire else { return }
        if pending.isEmpty { lastProgress = now }
        wire.write(expectVerification(at: now) ? Self.clockAndMastership : Self.clock)
        wire.flush()
    }

    /// Asks for the server's time alone. No lock counts because of this answer.
    func readClock(at now: Instant) {
        guard let wire else { return }
        if pending.isEmpty { lastProgress = now }
        pending.append(.time(now, isLast: false))
        questions += 1
        wire.write(Self.clock)
        wire.flush()
    }

    /// Awaits the answers to one or both of these questions. Returns whether to ask both.
    private func expectVerification(at now: Instant) -> Bool {
        // The answer needs time, too. If it comes too late, the server is asked again. A lock that it gave before the question does not show
        // that it is still a master.
        let isDoubtful = owesQuestions || now - masterUntil > Self.shortestDemotion / 2
        owesQuestions = false
        pending.append(.time(now, isLast: !isDoubtful))
        if isDoubtful { pending.append(.mastership(now)) }
        questions += isDoubtful ? 2 : 1
        return isDoubtful
    }

    /// Writes commands at once. Each of their replies is for `request`.
    func writeCommands(_ commands: [[[UInt8]]], as request: Pending) {
        guard let wire else { return }
        if pending.isEmpty { lastProgress = client.environment.now() }
        var buffer = ByteBufferAllocator().buffer(capacity: 256)
        for arguments in commands {
            pending.append(request)
            buffer.writeCommand(arguments)
        }
        wire.write(buffer)
        wire.flush()
    }

    /// Closes the connection. `fault` is the reason, unless there is one already.
    ///
    /// Requests on a broken connection must not arrive after those of the next one. They could take a lock that was released meanwhile.
    func end(_ fault: NodeFault) {
        if self.fault == nil { self.fault = fault }
        if wire == nil { stopConnecting?() }
        if fault.kind == .closed { wire?.close() } else { wire?.abort() }
    }

    // MARK: What the transport reports

    /// The connection exists, but nothing may be written before it is `ready`.
    package func accepted(over wire: any NodeWire) {
        self.wire = wire
        stage = .accepted
        stopConnecting = nil
        // Given up in the meantime.
        if !client.isUsing(self) { wire.close() }
    }

    /// The first byte may be written.
    package func ready() {
        let handshake = client.handshake
        self.handshake = handshake
        stage = .handshaking
        masterUntil = client.environment.now()
        writeCommands(handshake.commands.map { $0.map { Array($0.utf8) } }, as: .handshake)
    }

    package func received(_ bytes: ByteBuffer) {
        guard fault == nil else { return }
        let now = client.environment.now()
        // A node that sends only parts of replies is replaced, like one that sends nothing.
        var hasAnswered = false
        let tape = decoder.tape
        do {
            try decoder.feed(bytes)
            while try decoder.next() {
                (lastProgress, hasAnswered) = (now, true)
                try receive(tape, at: now)
            }
        } catch {
            end(error)
        }
        if firstHeld != nil, questions == 0 { verify(at: now) }
        if hasAnswered { client.heard(from: self) }
        // Also after an answer that is no vote, because somebody may wait for room.
        deliver(evenNothing: hasAnswered && stage == .ready)
    }

    package func couldNotConnect(_ reason: NodeFault) { client.ended(self, because: fault ?? reason) }

    /// The connection is gone, and with it whatever was not answered.
    package func closed() {
        guard !hasEnded else { return }
        hasEnded = true
        wire = nil
        for request in pending {
            switch request {
            case .lock(let ticket): answers.append(NodeAnswer(ticket, .unknown))
            case .plain(let commands):
                commands.fail(fault ?? NodeFault(.notConnected, "closed the connection before it answered"))
            case .question, .time, .mastership, .handshake: break
            }
        }
        pending.removeAll()
        // The node counts as down before its lost requests are reported, so that nobody writes to this connection.
        client.ended(self, because: fault ?? hangUp)
        settle { NodeAnswer($0.ticket, .unknown) }
        deliver()
    }

    // MARK: In words

    /// Why the server may have closed the connection without a message.
    private var hangUp: NodeFault {
        switch (stage, client.endpoint.tls, client.endpoint.address) {
        case (.connecting, _?, _), (.accepted, _?, _):
            NodeFault(
                .tls,
                "closed the connection during the TLS handshake: it has too many clients (raise maxclients), or \(NodeFault.mayNotSpeakTLS)"
            )
        case (.handshaking, nil, .host):
            NodeFault(.notConnected, "closed the connection while it was being set up; if it wants TLS on this port, write rediss://")
        case (.handshaking, _, _): NodeFault(.notConnected, "closed the connection while it was being set up")
        case (.connecting, nil, _), (.accepted, nil, _), (.ready, _, _): NodeFault(.notConnected, "closed the connection")
        }
    }

    /// What the server has not done yet while connecting.
    var missing: String {
        switch (stage, client.endpoint.tls) {
        case (.connecting, _): ""
        case (.accepted, _?): "; it accepts connections and does not answer: it is frozen, or \(NodeFault.mayNotSpeakTLS)"
        default: "; it accepts connections and does not answer"
        }
    }

    // MARK: Replies

    private func receive(_ tape: ReplyTape, at now: Instant) throws(NodeFault) {
        if stage == .ready, case .listening = client.options.handshakeKind, let handover = Handover(tape) {
            return handovers.append(handover)
        }
        guard let request = pending.popFirst() else {
            throw NodeFault(.protocolViolation, "sent a reply to nothing")
        }
        let isTooEarly = askedTooEarly > 0
        if isTooEarly { askedTooEarly -= 1 }
        if watched != nil { keepPace(at: now) }
        switch request {
        case .lock(let ticket):
            var fault: NodeFault?
            var answer = NodeAnswer(ticket, reply: tape, fault: &fault)
            if ticket.kind == .probeHolder, let value = NodeAnswer.value(tape), !value.isEmpty {
                client.delegate?.node(client.id, hasLockOf: LockValue(value).name, ticket)
            }
            // A node that lets nobody stand in line can still give votes.
            if answer.vote != nil, !ticket.kind.isRelease { givesVotes = fault == nil || ticket.kind.isEnqueue }
            if fault != nil, ticket.kind.isEnqueue { allowsEnqueueFrom = now + .seconds(1) }
            if ticket.kind == .fencedAcquire || ticket.kind.isEnqueue, tape.head?.value == 0, answer.vote == .refused {
                client.delegate?.node(client.id, refusesForEver: ticket)
            }
            if ticket.kind.takesLock, case .granted = answer.vote { client.writeFault = nil }
            if answer.needsTrust {
                if isTooEarly {
                    answer = NodeAnswer(ticket, .ignored)
                } else if ticket.kind.asksForLock {
                    (firstHeld, refusals) = (firstHeld ?? answers.count, 0)
                }
            }
            if ticket.kind.asksForLock, answer.vote == .refused { refusals += 1 }
            answers.append(answer)
            guard let fault else { return }
            client.lastLockError = fault
            if let head = tape.head, NodeFault.stopsAllWrites(tape.text(head)) { client.writeFault = fault }
            // It may have lost locks before it becomes a master again. So it has to introduce itself before it votes.
            if let head = tape.head, NodeFault.endsMastership(tape.text(head)) { throw fault }
        case .plain(let commands):
            commands.receive(tape.value())
        case .time(let askedAt, let isLast):
            questions -= 1
            client.readClock(tape.time, askedAt: askedAt, answeredAt: now)
            guard isLast else { return }
            guard now - masterUntil <= Self.shortestDemotion else { return verify(at: now) }
            // Only a master gives locks. But a replica, too, says that one is taken.
            if firstHeld != nil { masterUntil = askedAt }
            verified(askedAt, at: now)
        case .mastership(let askedAt):
            questions -= 1
            guard let head = tape.head, head.kind == .bulk else {
                // An error, such as -BUSY, proves nothing.
                client.lastLockError = tape.head.map { NodeFault(errorReply: tape.text($0)) }
                return settle { NodeAnswer($0.ticket, .ignored) }
            }
            if !tape.isText(head, masterReply) { masterReply = try Self.mastership(tape.text(head), of: client.identity) }
            masterUntil = askedAt
            verified(askedAt, at: now)
        case .question(let read):
            read(tape.value())
        case .handshake:
            let server = try handshake?.receive(tape.value(), at: now)
            guard handshake?.isComplete == true else { return }
            handshake = nil
            stage = .ready
            client.established(self, as: server)
        }
    }

    /// Returns what the server says about replication, if it has not been a replica since its greeting.
    private static func mastership(_ reply: String, of server: ServerIdentity?) throws(NodeFault) -> [UInt8] {
        let info = ServerInfo(reply)
        // A server that had no replicas for an hour also gets a new id, but then it has no such offset.
        let wasReplica = info["master_replid"] != server?.replicationID && info["second_repl_offset"] ?? "-1" != "-1"
        guard info["role"] == "master", !wasReplica else {
            throw NodeFault(.notServing, "was a replica for a moment, and may have lost locks; connecting again")
        }
        return Array(reply.utf8)
    }

    private func keepPace(at now: Instant) {
        watched?.left -= 1
        guard let watched, watched.left == 0 else { return }
        pace = (watched.all, now - watched.since)
        self.watched = nil
    }

    /// All is known about the server that votes need which it gave before `askedAt`.
    private func verified(_ askedAt: Instant, at now: Instant) {
        client.verifiedAt = askedAt
        settle { client.quarantineEnd(at: now) == nil ? $0 : NodeAnswer($0.ticket, .ignored) }
    }

    /// Decides about the new locks that waited.
    private func settle(_ judge: (NodeAnswer) -> NodeAnswer) {
        guard let first = firstHeld else { return }
        firstHeld = nil
        for index in first..<answers.count where answers[index].ticket.kind.asksForLock && answers[index].needsTrust {
            answers[index] = judge(answers[index])
        }
    }

    private func deliver(evenNothing: Bool = false) {
        if !handovers.isEmpty {
            client.delegate?.node(client.id, handed: handovers)
            handovers.removeAll(keepingCapacity: true)
        }
        client.goOnVerified()
        let ready = firstHeld ?? answers.count
        guard ready > 0 || evenNothing && firstHeld == nil else { return }
        client.delegate?.node(client.id, answered: ready == answers.count ? answers : Array(answers[..<ready]))
        answers.removeFirst(ready)
        if firstHeld != nil { firstHeld = 0 }
    }
}
