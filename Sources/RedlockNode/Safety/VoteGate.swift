import DequeModule
import RedlockCore

/// Decides which checks one connection writes around its lock requests, and when its votes and handovers count.
///
/// A pure value with events in and effects out, like `LeaseMachine`. `VotingSession` performs the effects. The gate combines
/// `VoteVerifier`, which judges single votes, with `KeyLossChecks`. What outlasts the connection is in the `NodeQuarantine` that each
/// event is handled on.
struct VoteGate {
    enum Event {
        /// The connection is put into use. The reading is nil unless its handshake has examined the server.
        case connected(KeyLossReading?)
        /// Extensions are written next.
        case extensionsFollow
        /// Requests for new locks were just written. `enqueues` is empty unless some of them join a wait queue.
        case acquisitionsWritten(enqueues: ArraySlice<NodeTicket>, inBatchWithExtensions: Bool)
        /// A batch is complete. `unanswered` counts the replies of any kind that the server owes.
        case batchWritten(hasExtensions: Bool, unanswered: Int)
        /// A routine verification of the server's clock, role and keys is due.
        case verificationRequested
        /// An observer is to record the loss that it has found.
        case examinationRequested
        /// `hasWitness` says whether a connected client has seen a complete marker. It is nil if another census may know.
        case censusEnded(hasWitness: Bool?)
        /// Handovers have arrived on the subscriber's connection. An `endWait` with this number says whether they count.
        case handoversArrived([Handover], wait: Int)
        /// The `TIME` that ends a verification was answered, and `NodeQuarantine` has checked it for a step.
        case clockChecked(sentAt: Instant)
        /// If this sets `demotion`, the connection must be closed.
        case roleChecked(ReplyTape, sentAt: Instant)
        case markerChecked(ReplyTape)
        case countChecked(ReplyTape)
        /// The reading is nil if the replies prove nothing.
        case examined(KeyLossReading?)
        case markerWritten(KeyLossDetector.Write, reply: RESPValue)
        /// All replies that have arrived are read. `awaitsChecks` says whether the server owes its clock or its role.
        case readingEnded(awaitsChecks: Bool, isCurrent: Bool)
        /// The connection is ready for the next wait to end, while `hasDueWait`.
        case waitIsDue
        case termChanged(isPauseDoubtful: Bool)
        /// The epoch, the pause or the URL's server has changed, so that the votes requested so far must not count.
        case votesOutdated(unanswered: Int)
        case closed(unanswered: [NodeTicket])
    }

    enum Effect {
        case checkMarker, checkCount, checkClock(endsVerification: Bool), checkRole
        /// Read the term marker, because the extensions in front of it were judged as those of a pause (F6b).
        case confirmPause
        case examine
        case writeMarker(KeyLossDetector.Write)
        case takeCensus
        /// Tell the other clients that `hasSeenMarker`.
        case announceMarker
        /// A pause for lost keys has begun.
        case reportKeyLoss
        case roleProved(sentAt: Instant, mayHaveReplicas: Bool, hasOnlineReplica: Bool)
        /// The server has answered a role check with this error.
        case roleRejected(String?)
        case endWait(Int, isVerified: Bool)
    }

    private let failsOver: Bool
    /// Whether extensions can need checks for lost keys (C23b). The only node has voted for each of its leases all along.
    private let hasOtherNodes: Bool
    private(set) var verifier: VoteVerifier
    private var keyChecks = KeyLossChecks()
    /// Clock and role are verified for all votes that the server cast before this instant.
    private var verifiedUntil = Instant.distantPast
    /// The waits for a verification, which must begin no earlier than the wait.
    private var verificationWaits = Deque<(wait: Int, since: Instant)>()
    /// The waits for the reply to the marker check with a given number.
    private var markerWaits = Deque<(wait: Int, check: Int, handovers: [Handover])>()
    /// Whether the connection has found the `IntactMarker` complete, or has completed it.
    private(set) var hasSeenMarker = false
    /// Why the server is or was no primary; nil until a role check has shown that.
    private(set) var demotion: NodeFault?

    /// Makes the gate of a connection whose handshake is being written.
    init(for node: NodeQuarantine, failsOver: Bool, at now: Instant) {
        self.failsOver = failsOver
        hasOtherNodes = !node.isOnlyNode
        verifier = VoteVerifier(verifiesExtensions: failsOver)
        verifier.handshakeBegan(at: now)
    }

    var isPauseDoubtful: Bool { verifier.isPauseDoubtful }

    /// Whether the server owes replies that may lead to a write of the marker, or to such a write.
    var isExamining: Bool { keyChecks.isTakingCensus || keyChecks.isExamining || keyChecks.unansweredWrites > 0 }

    var hasDueWait: Bool { isVerificationWaitDue || markerWaits.first.map { $0.check <= keyChecks.answeredMarkerCount } == true }

    // MARK: Answers

    // These run for every reply and have no effects, so they are no events.

    /// See `VoteVerifier.countReply`.
    mutating func countReply() -> VoteVerifier.Phase { verifier.countReply() }

    /// See `VoteVerifier.add`.
    ///
    /// - Parameters:
    ///   - isLookupExpired: whether `NodeQuarantine.countsUntil` has passed.
    ///   - node: evaluated only for a restored key.
    mutating func add(
        _ answer: NodeAnswer, sentIn phase: VoteVerifier.Phase, isLookupExpired: Bool, on node: @autoclosure () -> NodeQuarantine
    ) {
        if answer.vote == .restored { verifier.verifiesRestorations = checksExtensions(on: node()) }
        // A plain node's extensions wait for no verification, which is where all other votes meet their lookup (C33).
        let isOutdated = isLookupExpired && !failsOver && answer.ticket.kind.isExtension
        verifier.add(answer, sentIn: isOutdated ? .discarded : phase)
    }

    /// See `VoteVerifier.removeDelivered`.
    mutating func removeDelivered(_ count: Int) { verifier.removeDelivered(count) }

    // MARK: Events

    /// Appends the effects of an event, in the order in which the connection must perform them.
    mutating func handle(_ event: Event, on node: inout NodeQuarantine, at now: Instant, effects: inout Deque<Effect>) {
        let previousKeyLossEnd = node.ledger.keyLossEnd
        switch event {
        case .connected(let reading):
            if !failsOver { verifier.isPauseDoubtful = node.isPauseDoubtful(at: now) }
            guard let reading else { break }
            if reading.server.connectedClients > 1 { keyChecks.remainingCensuses = KeyLossChecks.censusAttempts }
            apply(reading, isHandshake: true, to: &node, at: now, &effects)
        case .extensionsFollow:
            checkBeforeExtensions(on: node, at: now, &effects)
        case .acquisitionsWritten(let enqueues, let inBatchWithExtensions):
            // No check may release an extension's vote before the pause is confirmed.
            let mayVerify = !(inBatchWithExtensions && mustConfirmPause(of: node, at: now))
            checkBehindAcquisitions(enqueues: enqueues, mayVerify: mayVerify, on: node, at: now, &effects)
        case .batchWritten(let hasExtensions, let unanswered):
            verifier.batchWasWritten(
                at: now, unanswered: unanswered, restartQuarantineEnd: node.ledger.quarantineEnd, extensionsFrom: node.extensionsFrom)
            if hasExtensions, mustConfirmPause(of: node, at: now) { effects.append(.confirmPause) }
        case .verificationRequested:
            // Grants prove the role too, but a client that gets them without a break would never notice a new replica (C33).
            checkKeys(on: node, at: now, &effects)
            Self.append(verifier.beginVerification(at: now, alwaysChecksRole: true), to: &effects)
        case .examinationRequested:
            if !isExamining { examine(at: now, &effects) }
        case .censusEnded(let hasWitness):
            keyChecks.isTakingCensus = false
            keyChecks.hasWitness = hasWitness == true
            keyChecks.remainingCensuses = hasWitness == nil ? keyChecks.remainingCensuses - 1 : 0
            examine(mayCreateMarker: false, at: now, &effects)
        case .handoversArrived(let handovers, let wait):
            receive(handovers, wait: wait, on: node, at: now, &effects)
        case .clockChecked(let sentAt):
            finishClockCheck(sentAt: sentAt, on: node, at: now, &effects)
        case .roleChecked(let reply, let sentAt):
            finishRoleCheck(reply, sentAt: sentAt, on: node, at: now, &effects)
        case .markerChecked(let reply):
            keyChecks.markerCheckWasAnswered()
            node.checkMarker(reply)
        case .countChecked(let reply):
            node.checkCount(
                evictedKeys: reply.count(after: "\nevicted_keys:"), commands: reply.count(after: "\ntotal_commands_processed:"), at: now)
        case .examined(let reading):
            finishExamination(with: reading, on: &node, at: now, &effects)
        case .markerWritten(let write, let reply):
            keyChecks.unansweredWrites -= 1
            node.finish(write, with: reply)
            announceMarkerIfNew(on: node, &effects)
        case .readingEnded(let awaitsChecks, let isCurrent):
            if isCurrent, isExaminationDue(on: node, at: now) {
                examine(at: now, &effects)
            } else if verifier.isHoldingGrants, !awaitsChecks, !keyChecks.isTakingCensus {
                // A grant whose request had no checks behind it needs a verification of its own.
                verify(checkingKeys: false, on: node, at: now, &effects)
            }
        case .waitIsDue:
            endDueWait(on: node, at: now, &effects)
        case .termChanged(let isPauseDoubtful):
            verifier.isPauseDoubtful = isPauseDoubtful
            if isPauseDoubtful { verifier.refuseHeldExtensionsWithoutKey() }
        case .votesOutdated(let unanswered):
            verifier.discardOutstandingVotes(unanswered: unanswered)
        case .closed(let unanswered):
            for ticket in unanswered { verifier.add(NodeAnswer(ticket, .unknown), sentIn: .noQuarantine) }
            verifier.connectionClosed()
        }
        if node.ledger.keyLossEnd > previousKeyLossEnd, previousKeyLossEnd <= now { effects.append(.reportKeyLoss) }
    }

    // MARK: Checks

    private func mustConfirmPause(of node: NodeQuarantine, at now: Instant) -> Bool { failsOver && now < node.ledger.quarantineEnd }

    private func checksExtensions(on node: NodeQuarantine) -> Bool {
        hasOtherNodes && (node.keyLoss.checksMarker || node.keyLoss.checksCount)
    }

    private mutating func checkBeforeExtensions(on node: NodeQuarantine, at now: Instant, _ effects: inout Deque<Effect>) {
        let checksExtensions = checksExtensions(on: node)
        // The result is then known when the votes arrive, so a holder whose key is in place waits for nothing. On a node that fails
        // over, every extension waits for a verification anyway.
        if checksExtensions, !failsOver { checkKeys(on: node, at: now, &effects) }
        // The count lets the error for a lost lease name its cause.
        guard node.keyLoss.mayEvict, !(checksExtensions && node.keyLoss.checksCount) else { return }
        if keyChecks.explanations.admit(at: now) { effects.append(.checkCount) }
    }

    private mutating func checkBehindAcquisitions(
        enqueues: ArraySlice<NodeTicket>, mayVerify: Bool, on node: NodeQuarantine, at now: Instant, _ effects: inout Deque<Effect>
    ) {
        if mayVerify, verifier.wantsChecksBehindRequests {
            verify(checkingKeys: true, on: node, at: now, &effects)
        } else {
            verifier.checksWereSkipped()
            // A handover to one of these requests relies on this check.
            if !enqueues.isEmpty { checkMarker(on: node, &effects) }
        }
        keyChecks.recordEnqueues(among: enqueues)
    }

    /// Begins the checks that verify all votes requested so far.
    ///
    /// - Parameter checkingKeys: false if the checks for lost keys are needed only for extensions, and for requests that were sent
    ///   without checks.
    private mutating func verify(checkingKeys: Bool, on node: NodeQuarantine, at now: Instant, _ effects: inout Deque<Effect>) {
        if checkingKeys || verifier.hasUncheckedRequests || checksExtensions(on: node) { checkKeys(on: node, at: now, &effects) }
        Self.append(verifier.beginVerification(at: now), to: &effects)
    }

    private static func append(_ checks: VoteVerifier.Checks, to effects: inout Deque<Effect>) {
        effects.append(.checkClock(endsVerification: checks == .clock))
        if checks == .clockAndRole { effects.append(.checkRole) }
    }

    private mutating func checkKeys(on node: NodeQuarantine, at now: Instant, _ effects: inout Deque<Effect>) {
        checkMarker(on: node, &effects)
        guard node.keyLoss.checksCount else { return }
        if keyChecks.isCountDue(mayEvict: node.keyLoss.mayEvict, at: now) { effects.append(.checkCount) }
    }

    private mutating func checkMarker(on node: NodeQuarantine, _ effects: inout Deque<Effect>) {
        guard node.keyLoss.checksMarker else { return }
        keyChecks.markerCheckWasWritten()
        effects.append(.checkMarker)
    }

    private func keyEvidence(on node: NodeQuarantine) -> VoteVerifier.KeyEvidence {
        guard node.keyLoss.needsExamination else { return .complete }
        return keyChecks.hasFailed ? .missing : .pending
    }

    private mutating func finishClockCheck(sentAt: Instant, on node: NodeQuarantine, at now: Instant, _ effects: inout Deque<Effect>) {
        let evidence = keyEvidence(on: node)
        let isVerified = verifier.finishClockCheck(
            sentAt: sentAt, at: now, keyEvidence: evidence, votesFrom: node.ledger.votesFrom, countsUntil: node.countsUntil)
        guard isVerified else { return verify(checkingKeys: false, on: node, at: now, &effects) }
        if evidence == .complete { verifiedUntil = sentAt }
    }

    private mutating func finishRoleCheck(
        _ reply: ReplyTape, sentAt: Instant, on node: NodeQuarantine, at now: Instant, _ effects: inout Deque<Effect>
    ) {
        let evidence = keyEvidence(on: node)
        keyChecks.hasFailed = false
        do {
            let isVerified = try verifier.finishRoleCheck(
                reply, sentAt: sentAt, at: now, keyEvidence: evidence, votesFrom: node.ledger.votesFrom, countsUntil: node.countsUntil,
                replicationID: node.server?.replicationID)
            guard isVerified else { return effects.append(.roleRejected(reply.head.map { reply.text($0) })) }
            if evidence == .complete { verifiedUntil = sentAt }
            effects.append(
                .roleProved(sentAt: sentAt, mayHaveReplicas: verifier.mayHaveReplicas, hasOnlineReplica: verifier.hasOnlineReplica))
        } catch {
            demotion = error
        }
    }

    // MARK: Examinations

    private mutating func isExaminationDue(on node: NodeQuarantine, at now: Instant) -> Bool {
        guard node.keyLoss.needsExamination, !keyChecks.isExamining, !keyChecks.isTakingCensus else { return false }
        return keyChecks.idleExaminations.admit(at: now) || verifier.isHoldingGrants || !verificationWaits.isEmpty
    }

    /// Examines the server for lost keys, and then verifies all votes requested so far.
    private mutating func examine(mayCreateMarker: Bool = true, at now: Instant, _ effects: inout Deque<Effect>) {
        keyChecks.isExamining = true
        keyChecks.mayCreateMarker = mayCreateMarker
        effects.append(.examine)
        Self.append(verifier.beginVerification(at: now, alwaysChecksRole: true), to: &effects)
    }

    private mutating func finishExamination(
        with reading: KeyLossReading?, on node: inout NodeQuarantine, at now: Instant, _ effects: inout Deque<Effect>
    ) {
        keyChecks.isExamining = false
        keyChecks.hasFailed = reading == nil
        if var reading {
            reading.hasWitness = exchange(&keyChecks.hasWitness, with: false)
            return apply(reading, isHandshake: false, to: &node, at: now, &effects)
        }
        while let (wait, _) = verificationWaits.popFirst() { effects.append(.endWait(wait, isVerified: false)) }
    }

    /// Applies an examination, and records its conclusion in the marker.
    private mutating func apply(
        _ reading: KeyLossReading, isHandshake: Bool, to node: inout NodeQuarantine, at now: Instant, _ effects: inout Deque<Effect>
    ) {
        let write = node.examine(reading, isHandshake: isHandshake)
        announceMarkerIfNew(on: node, &effects)
        guard let write, write.new != nil || keyChecks.mayCreateMarker else { return }
        guard Preflight.refusal(of: node.server ?? reading.server) == nil else { return }
        // An incomplete marker is either new or lost. If nothing else shows a loss, only another client can tell.
        let takesCensus = keyChecks.remainingCensuses > 0 && !hasSeenMarker && node.keyLoss.unrecorded == nil
        if write.new == nil || !takesCensus {
            keyChecks.unansweredWrites += 1
            effects.append(.writeMarker(write))
        }
        if takesCensus {
            keyChecks.isTakingCensus = true
            node.requireExamination()
            effects.append(.takeCensus)
        } else if write.new == nil {
            examine(mayCreateMarker: false, at: now, &effects)
        }
    }

    private mutating func announceMarkerIfNew(on node: NodeQuarantine, _ effects: inout Deque<Effect>) {
        guard !hasSeenMarker, node.keyLoss.isMarkerComplete else { return }
        hasSeenMarker = true
        effects.append(.announceMarker)
    }

    // MARK: Handovers

    /// Whether the proof in a handover rules out a clock step and a spell as a replica, and earlier checks rule out lost keys, so
    /// that the handover counts as a vote without another request.
    ///
    /// A flush deletes the wait queue too, so a waiter can get a flushed lock only if it joined the queue after the flush. The
    /// marker behind its request shows that. An eviction leaves the queue in place.
    func confirms(_ proof: Handover.Proof?, for lease: UInt32, on node: NodeQuarantine, at now: Instant) -> Bool {
        let mayEvict = node.keyLoss.checksCount && node.keyLoss.mayEvict
        let rulesOutKeyLoss = !mayEvict && !node.keyLoss.needsExamination && !keyChecks.isExamining && !keyChecks.awaitsCheck(of: lease)
        guard let proof, rulesOutKeyLoss else { return false }
        return node.confirms(proof, at: now)
    }

    /// A handover can overtake the marker check behind its enqueue request. That reply is then under way, so waiting for it takes
    /// less time than another verification. It waits only once, because a lease that keeps joining the queue of a distant node always
    /// awaits some check.
    private mutating func receive(
        _ handovers: [Handover], wait: Int, on node: NodeQuarantine, at now: Instant, _ effects: inout Deque<Effect>
    ) {
        guard handovers.contains(where: { keyChecks.awaitsCheck(of: $0.lease) }) else {
            return confirmOrVerify(handovers, wait: wait, on: node, at: now, &effects)
        }
        markerWaits.append((wait, keyChecks.writtenMarkerCount, handovers))
    }

    private mutating func confirmOrVerify(
        _ handovers: [Handover], wait: Int, on node: NodeQuarantine, at now: Instant, _ effects: inout Deque<Effect>
    ) {
        if handovers.allSatisfy({ confirms($0.proof, for: $0.lease, on: node, at: now) }) {
            return effects.append(.endWait(wait, isVerified: true))
        }
        verificationWaits.append((wait, now))
        verify(checkingKeys: true, on: node, at: now, &effects)
    }

    private var isVerificationWaitDue: Bool { verificationWaits.first.map { $0.since <= verifiedUntil } == true }

    private mutating func endDueWait(on node: NodeQuarantine, at now: Instant, _ effects: inout Deque<Effect>) {
        if isVerificationWaitDue {
            return effects.append(.endWait(verificationWaits.removeFirst().wait, isVerified: now < node.countsUntil))
        }
        guard let (wait, _, handovers) = markerWaits.popFirst() else { return }
        confirmOrVerify(handovers, wait: wait, on: node, at: now, &effects)
    }
}
