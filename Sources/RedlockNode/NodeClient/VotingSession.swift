import NIOCore
import RedlockCore

/// The lock requests and votes of one connection. It writes a batch with the checks that `VoteVerifier` asks for, and
/// delivers the answers that the verifier releases.
///
/// A session lasts as long as its connection, so nothing that one server process has proved is ever credited to another
/// (C8).
final class VotingSession: ConnectionReader {
    /// How long a node gets no enqueue requests after it answered one with an error.
    private static let enqueueBackoff = Nanoseconds.seconds(1)
    private static let clockCheck = ByteBuffer(string: "*1\r\n$4\r\nTIME\r\n")
    private static let roleCheck = ByteBuffer(string: "*2\r\n$4\r\nINFO\r\n$11\r\nreplication\r\n")

    let connection: NodeConnection
    private let client: NodeClient
    private let spelling: URLSpelling

    // Properties that are used for every reply skip the run-time check for overlapping accesses.

    #if !DEBUG
    @exclusivity(unchecked)
    #endif
    private var verifier: VoteVerifier
    /// The closures that wait for a verification of clock and role, which must begin no earlier than their wait.
    #if !DEBUG
    @exclusivity(unchecked)
    #endif
    private var waiters = CheckWaiters<Instant>()
    /// Clock and role are verified for all votes that the server cast before this instant.
    #if !DEBUG
    @exclusivity(unchecked)
    #endif
    private var verifiedUntil = Instant.distantPast
    #if !DEBUG
    @exclusivity(unchecked)
    #endif
    private var keyChecks: KeyLossChecks
    /// The requests and checks that `flush()` writes next. One write makes one TLS record, which the server reads at once.
    #if !DEBUG
    @exclusivity(unchecked)
    #endif
    private var outgoing = ByteBuffer()
    /// False while the latest reply to a lock request was an error. Replies to releases are disregarded, and an error from
    /// joining the wait queue counts as a vote here.
    #if !DEBUG
    @exclusivity(unchecked)
    #endif
    private(set) var givesVotes = true
    /// When enqueue requests may be sent again after the server answered one with an error.
    #if !DEBUG
    @exclusivity(unchecked)
    #endif
    private(set) var allowsEnqueueFrom = Instant.distantPast
    /// False once the server has said that this user lacks the ACL permission for the write probe.
    var mayProbeWrites = true
    /// Whether the server owes replies to a `RightsCheck`.
    var isCheckingRights = false
    /// The closures that wait for the reply to the marker check with a given number.
    private var markerWaiters = CheckWaiters<Int>()
    /// How many calls of `send(_:then:)` await their replies.
    private(set) var unansweredQueryCount = 0
    /// The term that was established on this connection, from then until the connection is put into use.
    private var newTerm: TermTracker?

    /// Begins the session, just before the connection's handshake is written.
    init(of client: NodeClient, over connection: NodeConnection) {
        self.client = client
        self.connection = connection
        spelling = client.endpoint.spelling
        verifier = VoteVerifier(verifiesExtensions: client.termKeeper != nil)
        keyChecks = KeyLossChecks(prefix: client.options.keyPrefix, voter: client.endpoint.voter)
        verifier.isPauseDoubtful = client.quarantine.isRerouted(at: client.environment.now())
        verifier.handshakeBegan(at: client.environment.now())
    }

    // MARK: Terms

    func termWasEstablished(_ tracker: TermTracker) { newTerm = tracker }

    func takeEstablishedTerm() -> TermTracker? { newTerm.take() }

    /// Applies what the `TermTracker` has concluded from a `TermMarker`.
    ///
    /// - Parameter isNewPause: whether a pause has begun or ended early, so that the votes requested so far must not count.
    func follow(_ tracker: TermTracker, isNewPause: Bool) {
        client.eventLoop.assertInEventLoop()
        verifier.isPauseDoubtful = tracker.isPauseDoubtful(at: client.environment.now())
        if verifier.isPauseDoubtful { verifier.refuseHeldExtensionsWithoutKey() }
        if isNewPause { discardOutstandingVotes() }
    }

    var isPauseDoubtful: Bool { verifier.isPauseDoubtful }

    func discardOutstandingVotes() { verifier.discardOutstandingVotes(unanswered: connection.pipeline.count) }

    // MARK: Writing

    /// Writes and flushes those lock requests of a batch that are addressed to this node.
    func write(_ batch: borrowing CommandBatch) {
        let now = client.environment.now()
        let mustConfirmPause = now < client.quarantine.restartQuarantineEnd && client.termKeeper != nil && batch.hasExtensions
        for run in batch.runs where run.nodes.contains(client.id) {
            if run.hasExtensions, connection.isOpen { addChecksBeforeExtensions(at: now) }
            connection.expectReplies(to: batch.tickets[run.tickets], at: now)
            guard connection.isOpen else { continue }
            batch.buffer.withUnsafeReadableBytes { _ = outgoing.writeBytes(UnsafeRawBufferPointer(rebasing: $0[run.bytes])) }
            guard run.hasAcquisitions else { continue }
            // No check may release an extension's vote before the pause is confirmed.
            if !mustConfirmPause, verifier.wantsChecksBehindRequests {
                addVerification(checkingKeys: true, at: now)
            } else {
                verifier.checksWereSkipped()
                // A handover to one of these requests relies on this check.
                if run.hasEnqueues { addMarkerCheck(at: now) }
            }
            if run.hasEnqueues { keyChecks.recordEnqueues(among: batch.tickets[run.tickets]) }
        }
        verifier.batchWasWritten(
            at: now, unanswered: connection.pipeline.count, restartQuarantineEnd: client.quarantine.restartQuarantineEnd,
            extensionsFrom: client.quarantine.extensionsFrom)
        flush()
        if mustConfirmPause { client.termKeeper?.confirmPause(in: self) }
    }

    /// See `NodeClient.verify(then:)`.
    func verify(then body: (() -> Void)?) {
        client.eventLoop.assertInEventLoop()
        let now = client.environment.now()
        if let body { waiters.append(body, until: now) }
        writeVerification(checkingKeys: true, at: now)
    }

    /// Writes `TIME` only to monitor the server's clock. Its reply does not verify any grant.
    func writeClockCheck(at now: Instant) {
        client.eventLoop.assertInEventLoop()
        guard connection.isOpen else { return }
        add(.clockCheck(sentAt: now, endsVerification: false), Self.clockCheck, at: now)
        flush()
    }

    private func writeVerification(checkingKeys: Bool, at now: Instant) {
        guard connection.isOpen else { return }
        addVerification(checkingKeys: checkingKeys, at: now)
        flush()
    }

    /// Adds the checks that verify all votes requested so far.
    ///
    /// - Parameter checkingKeys: false if the checks for lost keys are needed only for extensions, and for requests that were sent
    ///   without checks.
    private func addVerification(checkingKeys: Bool, at now: Instant) {
        if checkingKeys || verifier.hasUncheckedRequests || checksExtensions { addKeyChecks(at: now) }
        addClockAndRoleChecks(verifier.beginVerification(at: now), at: now)
    }

    private func addChecksBeforeExtensions(at now: Instant) {
        // The result is then known when the votes arrive, so a holder whose key is in place waits for nothing. On a node that fails
        // over, every extension waits for a verification anyway.
        if checksExtensions, client.termKeeper == nil { addKeyChecks(at: now) }
        // The count lets the error for a lost lease name its cause.
        guard client.quarantine.keyLoss.mayEvict, !(checksExtensions && client.quarantine.keyLoss.checksCount) else { return }
        if keyChecks.explanations.admit(at: now) { add(.countCheck, KeyLossChecks.countCheck, at: now) }
    }

    private func addKeyChecks(at now: Instant) {
        addMarkerCheck(at: now)
        guard client.quarantine.keyLoss.checksCount else { return }
        if keyChecks.isCountDue(mayEvict: client.quarantine.keyLoss.mayEvict, at: now) {
            add(.countCheck, KeyLossChecks.countCheck, at: now)
        }
    }

    private func addMarkerCheck(at now: Instant) {
        guard client.quarantine.keyLoss.checksMarker else { return }
        keyChecks.markerCheckWasWritten()
        add(.markerCheck, keyChecks.markerCheck, at: now)
    }

    private func addClockAndRoleChecks(_ checks: VoteVerifier.Checks, at now: Instant) {
        add(.clockCheck(sentAt: now, endsVerification: checks == .clock), Self.clockCheck, at: now)
        if checks == .clockAndRole { add(.roleCheck(sentAt: now), Self.roleCheck, at: now) }
    }

    private func add(_ check: RequestPipeline.Request, _ command: ByteBuffer, at now: Instant) {
        connection.expectReply(to: check, at: now)
        outgoing.writeImmutableBuffer(command)
    }

    private func flush() {
        guard outgoing.readableBytes > 0 else { return }
        connection.write(outgoing)
        connection.flush()
        // After the flush, the socket has usually given the storage back, so this allocates nothing.
        outgoing.clear()
    }

    // MARK: Reading

    func takeMessage(_ reply: ReplyTape) -> Bool { false }

    func read(_ reply: ReplyTape, to request: RequestPipeline.Request, at now: Instant) throws(NodeFault) {
        let phase = verifier.countReply()
        switch request {
        case .lock(let ticket):
            try receiveLockReply(reply, to: ticket, sentIn: phase, at: now)
        case .clockCheck(let sentAt, let endsVerification):
            receiveClock(reply, sentAt: sentAt, endsVerification: endsVerification, at: now)
        case .roleCheck(let sentAt):
            try receiveRole(reply, sentAt: sentAt, at: now)
        case .markerCheck:
            keyChecks.markerCheckWasAnswered()
            client.quarantine.keyLoss.checkMarker(reply)
        case .countCheck:
            receiveCount(reply, at: now)
        case .plain, .query, .handshake:
            break
        }
    }

    func didFinishReading(hadReplies: Bool, at now: Instant) {
        client.eventLoop.assertInEventLoop()
        if client.quarantine.keyLoss.needsExamination { examineServerIfDue(at: now) }
        // A grant whose request had no checks behind it needs a verification of its own.
        if verifier.isHoldingGrants, connection.pipeline.clockAndRoleCheckCount == 0 { writeVerification(checkingKeys: false, at: now) }
        while let body = waiters.pop(reachedBy: verifiedUntil) { body() }
        while let body = markerWaiters.pop(reachedBy: keyChecks.answeredMarkerCount), connection.isOpen, client.session === self { body() }
        // Any reply frees capacity that an attempt may be waiting for, so the delegate is called even without a vote.
        deliver(evenIfEmpty: hadReplies && connection.isReady)
    }

    /// Runs `body` once the marker checks written so far are answered, unless the connection ends first. One must be unanswered.
    func afterMarkerChecks(_ body: @escaping () -> Void) { markerWaiters.append(body, until: keyChecks.writtenMarkerCount) }

    /// Delivers the unanswered lock requests and the unverified grants as `unknown`.
    func connectionClosed(unanswered: [NodeTicket]) {
        for ticket in unanswered { verifier.add(NodeAnswer(ticket, .unknown), sentIn: .noQuarantine) }
        verifier.connectionClosed()
        deliver(evenIfEmpty: false)
    }

    /// Passes the answers that need no further verification to the node client's delegate.
    ///
    /// - Parameter evenIfEmpty: whether to call the delegate even if there are no answers. Such a call is skipped
    ///   while grants await verification.
    private func deliver(evenIfEmpty: Bool) {
        let count = verifier.deliverableCount
        guard count > 0 || (evenIfEmpty && !verifier.isHoldingGrants) else { return }
        client.delegate?.node(client.id, answered: verifier.deliverable)
        verifier.removeDelivered(count)
    }

    // MARK: Replies to lock requests

    private func receiveLockReply(_ reply: ReplyTape, to ticket: NodeTicket, sentIn phase: VoteVerifier.Phase, at now: Instant)
        throws(NodeFault)
    {
        var error: NodeFault?
        let answer = NodeAnswer(ticket, reply: reply, of: spelling, fault: &error)
        if ticket.kind == .probeHolder { reportHolder(in: reply, to: ticket) }
        updateAvailability(after: answer, isError: error != nil, at: now)
        if isRefusedByForeignKey(answer, reply) { client.delegate?.node(client.id, hasForeignKey: ticket) }
        if ticket.kind.takesLock, case .granted = answer.vote { client.recordWriteFault(nil) }
        if answer.vote == .restored { verifier.verifiesRestorations = checksExtensions }
        verifier.add(answer, sentIn: phase)
        if let error { try recordLockError(error, in: reply) }
    }

    /// Tells the delegate who holds a lock, from the reply to a GET of the lock's key. Does nothing if the lock is
    /// free.
    private func reportHolder(in reply: ReplyTape, to ticket: NodeTicket) {
        guard let value = NodeAnswer.value(reply), !value.isEmpty else { return }
        client.delegate?.node(client.id, isLockedWith: value, ticket)
    }

    /// Records whether the node is worth sending further attempts and enqueue requests to.
    private func updateAvailability(after answer: NodeAnswer, isError: Bool, at now: Instant) {
        let kind = answer.ticket.kind
        // A node whose wait queue fails can still vote.
        if answer.vote != nil, !kind.isRelease { givesVotes = !isError || kind.isEnqueue }
        if isError, kind.isEnqueue { allowsEnqueueFrom = now + Self.enqueueBackoff }
    }

    /// Whether a script refused the lock because of another program's key, which never expires or is not a string. The
    /// scripts return 0 for such a key, and a negative number for an ordinary holder.
    private func isRefusedByForeignKey(_ answer: NodeAnswer, _ reply: ReplyTape) -> Bool {
        let kind = answer.ticket.kind
        guard kind == .fencedAcquire || kind.isEnqueue else { return false }
        return reply.head?.value == 0 && answer.vote == .refused
    }

    /// Records an error reply to a lock request.
    ///
    /// - Throws: `error`, if the server has stopped being a primary. It may lose locks before it is one again, so it
    ///   must go through a new handshake before it votes.
    private func recordLockError(_ error: NodeFault, in reply: ReplyTape) throws(NodeFault) {
        let fault = client.endpoint.fault(error, ofPrimaryAt: connection.location?.address)
        client.recordLockError(fault)
        guard let head = reply.head else { return }
        let text = reply.text(head)
        if NodeFault.stopsAllWrites(text) { client.recordWriteFault(fault) }
        if NodeFault.indicatesDemotion(text) || (client.endpoint.isCluster && NodeFault.indicatesMovedSlot(text)) { throw fault }
    }

    // MARK: Replies to checks

    private func receiveClock(_ reply: ReplyTape, sentAt: Instant, endsVerification: Bool, at now: Instant) {
        // The reading comes first, because a clock step may start the quarantine that the held grants are judged by.
        client.recordClock(reply.time, askedAt: sentAt, answeredAt: now)
        guard endsVerification else { return }
        verifier.keyEvidence = keyEvidence
        let isVerified = verifier.finishClockCheck(
            sentAt: sentAt, at: now, votesFrom: client.quarantine.votesFrom, countsUntil: client.quarantine.countsUntil)
        if isVerified {
            if verifier.keyEvidence == .complete { verifiedUntil = sentAt }
        } else {
            writeVerification(checkingKeys: false, at: now)
        }
    }

    private func receiveRole(_ reply: ReplyTape, sentAt: Instant, at now: Instant) throws(NodeFault) {
        verifier.keyEvidence = keyEvidence
        keyChecks.hasFailed = false
        let isVerified = try verifier.finishRoleCheck(
            reply, sentAt: sentAt, at: now, votesFrom: client.quarantine.votesFrom, countsUntil: client.quarantine.countsUntil,
            replicationID: client.identity?.replicationID)
        if isVerified {
            if verifier.keyEvidence == .complete { verifiedUntil = sentAt }
            client.rights.roleDenial = nil
            if verifier.mayHaveReplicas { client.routeWatch?.watch(connection) }
        } else {
            let fault = reply.head.map { NodeFault(errorReply: reply.text($0), of: spelling) }
            client.recordLockError(fault)
            client.rights.roleDenial = fault?.kind == .denied ? fault : nil
        }
    }

    // MARK: Evictions and flushes

    /// Whether extensions need checks for lost keys (C23b). The only node has voted for each of its leases all along.
    private var checksExtensions: Bool {
        !client.options.isOnlyNode && (client.quarantine.keyLoss.checksMarker || client.quarantine.keyLoss.checksCount)
    }

    /// Whether a handover to this lease counts without a verification, as far as evictions and flushes are concerned.
    ///
    /// A flush deletes the wait queue too, so a waiter can get a flushed lock only if it joined the queue after the flush. The
    /// marker behind its request shows that. An eviction leaves the queue in place.
    func rulesOutKeyLoss(for lease: UInt32) -> Bool {
        let mayEvict = client.quarantine.keyLoss.checksCount && client.quarantine.keyLoss.mayEvict
        return !mayEvict && !client.quarantine.keyLoss.needsExamination && !keyChecks.isExamining && !awaitsMarkerCheck(of: lease)
    }

    func awaitsMarkerCheck(of lease: UInt32) -> Bool { keyChecks.awaitsCheck(of: lease) }

    private var keyEvidence: VoteVerifier.KeyEvidence {
        guard client.quarantine.keyLoss.needsExamination else { return .complete }
        return keyChecks.hasFailed ? .missing : .pending
    }

    private func receiveCount(_ reply: ReplyTape, at now: Instant) {
        let evictedKeys = reply.count(after: "\nevicted_keys:")
        let commands = reply.count(after: "\ntotal_commands_processed:")
        client.reportingKeyLoss { client.quarantine.keyLoss.checkCount(evictedKeys: evictedKeys, commands: commands, at: now) }
    }

    private func examineServerIfDue(at now: Instant) {
        guard !keyChecks.isExamining, connection.isReady, client.session === self else { return }
        let isAwaited = verifier.isHoldingGrants || !waiters.isEmpty
        if keyChecks.idleExaminations.admit(at: now) || isAwaited { examineServer() }
    }

    /// Examines the server for lost keys, and then verifies all votes requested so far.
    func examineServer(mayCreateMarker: Bool = true) {
        guard connection.isOpen else { return }
        keyChecks.isExamining = true
        send(client.examination) { replies in
            let reading = self.client.reading(from: replies)
            self.keyChecks.isExamining = false
            self.keyChecks.hasFailed = reading == nil
            if reading == nil { self.waiters.removeAll() }
            guard let reading, self.client.session === self else { return }
            self.client.record(reading, in: self, isHandshake: false, mayCreateMarker: mayCreateMarker)
        }
        let now = client.environment.now()
        addClockAndRoleChecks(verifier.beginVerification(at: now, isRepeated: true), at: now)
        flush()
    }

    /// Writes commands, and passes all their replies to `completion`, unless the connection ends first.
    func send(_ commands: [[[UInt8]]], then completion: @escaping ([RESPValue]) -> Void) {
        var replies: [RESPValue] = []
        let collect = { (reply: RESPValue) in
            replies.append(reply)
            guard replies.count == commands.count else { return }
            self.unansweredQueryCount -= 1
            let fallback = ScriptFallback(commands, replies: replies)
            guard !fallback.remaining.isEmpty else { return completion(fallback.settled) }
            self.send(fallback.remaining) { completion(fallback.settled + $0) }
        }
        unansweredQueryCount += 1
        connection.writeCommands(commands, as: .query(collect))
    }
}
