import RedlockCore

// The problem: a server grants a lock whenever it has no key for it. The key may be missing only because the server
// lost it, while its holder still relies on the lock. That happens in four ways (Protocol.md#votes):
//
//   * The server restarted. `NodeQuarantine` knows until when that matters.
//   * Its wall clock was stepped forward, so the key expired early.
//   * It was a replica for a moment, and dropped its keys.
//   * It evicted the key, or was flushed. `KeyLossDetector` judges the checks that show this.
//
// The idea: a connection answers in order, so a check that is written behind a request describes the server after it
// voted. A grant of a new lock is therefore held back until `TIME` has shown the clock, and until there is a recent
// proof that the server is a primary. That proof is the reply to `INFO replication`, or an unbroken series of grants.
//
// An example: the client writes `SET a`, `SET b`, `TIME`, `INFO replication`, and reads a refusal, a grant, the time
// and the role. The refusal is delivered at once. The grant is delivered after the fourth reply: unchanged if all is
// well, and as `ignored` if the time has put the server into quarantine.
//
// Scripts could return the server's time and replication id with each lock, as a handover does. Then no grant would
// wait. But the server would read both for every lock, whereas one check serves a whole batch. A plain `SET NX`
// cannot return them, so both ways would be needed.

/// Decides which votes of one connection count, and holds back grants until the server's clock and role are verified.
///
/// A pure value, and part of a `VoteGate`, which reports what the connection writes and reads.
/// Answers are released in the order of their requests. Handovers arrive on another connection with a proof of their
/// own, which `NodeQuarantine.confirms` checks.
struct VoteVerifier {
    /// The commands that verify the grants before them.
    enum Checks {
        /// Only `TIME`, because the server has recently proved that it is a primary.
        case clock
        /// `TIME`, and then `INFO replication`.
        case clockAndRole
    }

    /// Which votes could count when a request was written. This type treats a pause as a quarantine.
    enum Phase {
        /// No vote counts.
        case quarantine
        /// Only a vote on an extension counts: this is the only node, and no other client can have a lock from it (F5).
        case extensionsOnly
        /// No vote counts, but other clients may have counted the node's, because the pause has changed since or the lookup has expired.
        case discarded
        case noQuarantine
    }

    /// What is known about evictions and flushes when a verification ends.
    enum KeyEvidence {
        /// The server has lost no keys, or the loss has started a pause.
        case complete
        /// A check has found a change, so grants of new locks must wait for the verification behind an examination.
        case pending
        /// The examination has failed, so no grant of a new lock counts.
        case missing
    }

    /// How long a proof that the server is a primary stays valid.
    ///
    /// A server takes 20 ms or more to become a replica, drop its keys and be a primary again. It was faster, 3 ms,
    /// only with `repl-diskless-sync-delay 0` and a program that waited for that moment.
    static let roleProofLifetime = Nanoseconds.milliseconds(10)
    /// After this many refusals in a row, requests are sent without `Checks`.
    static let refusalsBeforeSkippingChecks = 8

    /// Whether granted extensions are held back like new locks. On a node that fails over, they too must come from the
    /// current primary (F1, F4).
    private let verifiesExtensions: Bool
    /// The answers that have not been delivered yet, in the order of their requests.
    private var answers: [NodeAnswer] = []
    /// The index in `answers` of the first grant that awaits verification. All answers behind it wait with it.
    private var firstHeld: Int?
    /// How many of the next replies belong to requests that were written during the restart quarantine.
    private var repliesFromQuarantine = 0
    /// How many of the next replies belong to requests that were written so early in the quarantine that not even
    /// votes on extensions count. They are a part of `repliesFromQuarantine`.
    private var repliesBeforeExtensionsCount = 0
    /// How many of the next replies belong to requests that were written before the pause changed. They are a part of
    /// `repliesFromQuarantine`.
    private var discardedReplies = 0
    /// The held answers to extensions that were judged as those of a pause, and whether the server lacked the key. They
    /// stand only if the marker that is read behind them still shows that pause (F6b).
    private var extensionsInPause: [NodeTicket: Bool] = [:]
    /// How many requests for new locks the server has refused since its last grant.
    private var consecutiveRefusals = 0
    /// Whether a lock request was sent without `Checks` since the last verification began.
    private(set) var hasUncheckedRequests = false
    /// The server is proved to have been a primary without interruption from the handshake until this instant.
    private var primaryUntil = Instant.distantPast
    /// The last reply to `INFO replication` that proved the role. The next one is almost always equal, and needs no
    /// parsing.
    private var lastRoleReply: [UInt8]?

    /// Whether any role check has shown `ServerInfo.mayHaveReplicas`.
    private(set) var mayHaveReplicas = false
    /// Whether the latest role check has shown `ServerInfo.hasOnlineReplica`.
    private(set) var hasOnlineReplica = false

    /// `TermTracker.isPauseDoubtful(at:)` of a node that fails over, or `NodeQuarantine.isPauseDoubtful(at:)` of a plain one.
    var isPauseDoubtful = false
    /// Whether a restored key is held back like a new lock, because the node may just have lost another client's key (C23b).
    var verifiesRestorations = false

    init(verifiesExtensions: Bool = false) {
        self.verifiesExtensions = verifiesExtensions
    }

    // MARK: What the connection writes

    /// Records that the handshake is being written. Its `INFO` is the first proof of the server's role.
    mutating func handshakeBegan(at now: Instant) {
        primaryUntil = now
    }

    /// Whether requests for new locks should be directly followed by `Checks`.
    ///
    /// Only grants need verification, so the checks are skipped while the server refuses everything. A request that
    /// is granted after all is verified afterwards, at the cost of a second round trip.
    var wantsChecksBehindRequests: Bool { consecutiveRefusals < Self.refusalsBeforeSkippingChecks }

    /// Records that requests for new locks were written without `Checks`.
    mutating func checksWereSkipped() {
        hasUncheckedRequests = true
    }

    /// Begins to verify all votes requested so far, and returns the commands that the connection must write for that.
    ///
    /// - Parameter alwaysChecksRole: whether to request the role even if recent grants prove it.
    mutating func beginVerification(at now: Instant, alwaysChecksRole: Bool = false) -> Checks {
        // Half of the proof's lifetime is left for the reply. After unchecked requests the role is always requested,
        // because a grant from before the verification does not show that the server is still a primary.
        let needsRole = alwaysChecksRole || hasUncheckedRequests || now - primaryUntil > Self.roleProofLifetime / 2
        hasUncheckedRequests = false
        return needsRole ? .clockAndRole : .clock
    }

    /// Records that a batch was written. Votes requested during the restart quarantine never count, however late they
    /// are read (C3).
    ///
    /// - Parameters:
    ///   - unanswered: how many replies of any kind the server owes, including those to this batch.
    ///   - extensionsFrom: from when extensions count although the quarantine goes on (F5).
    mutating func batchWasWritten(at now: Instant, unanswered: Int, restartQuarantineEnd: Instant, extensionsFrom: Instant = .distantFuture)
    {
        guard now < restartQuarantineEnd else { return }
        repliesFromQuarantine = unanswered
        if now < extensionsFrom { repliesBeforeExtensionsCount = unanswered }
    }

    /// Discards every vote that awaits verification or has not arrived yet, because it was requested before the client
    /// learned that the epoch or the pause has changed. A missing key then raises doubt (C20), as outside a pause.
    mutating func discardOutstandingVotes(unanswered: Int) {
        repliesFromQuarantine = unanswered
        repliesBeforeExtensionsCount = unanswered
        discardedReplies = unanswered
        refuseHeldExtensionsWithoutKey()
        dropUnverifiedVotes()
    }

    /// Lets the held extensions whose key was missing raise doubt (C20), because the pause that excused that may be over.
    mutating func refuseHeldExtensionsWithoutKey() {
        for index in answers.indices where extensionsInPause[answers[index].ticket] == true {
            let ticket = answers[index].ticket
            extensionsInPause[ticket] = nil
            answers[index] = NodeAnswer(ticket, .refused)
        }
    }

    // MARK: What the connection reads

    /// Counts one reply of any kind, and returns the `Phase` in which its request was written.
    mutating func countReply() -> Phase {
        guard repliesFromQuarantine > 0 else { return .noQuarantine }
        repliesFromQuarantine -= 1
        guard repliesBeforeExtensionsCount > 0 else { return .extensionsOnly }
        repliesBeforeExtensionsCount -= 1
        guard discardedReplies > 0 else { return .quarantine }
        discardedReplies -= 1
        return .discarded
    }

    /// Queues the answer to a lock request for delivery. A grant of a new lock is held back until it is verified.
    ///
    /// - Parameter phase: what `countReply` returned for this reply.
    mutating func add(_ answer: NodeAnswer, sentIn phase: Phase) {
        var answer = answer
        if phase != .noQuarantine, answer.isSubjectToQuarantine {
            if reliesOnPause(answer, sentIn: phase) {
                extensionsInPause[answer.ticket] = answer.vote == .restored || answer.vote == .refused
                if firstHeld == nil { firstHeld = answers.count }
            }
            answer = NodeAnswer(answer.ticket, voteInQuarantine(for: answer, sentIn: phase))
        }
        if answer.lacksHoldersKey, phase != .noQuarantine, phase != .discarded, !isPauseDoubtful {
            // The server has lost the key, but its quarantine has kept everybody else out (C28).
            answer = NodeAnswer(answer.ticket, .ignored)
        }
        if needsVerification(answer) {
            if firstHeld == nil { firstHeld = answers.count }
            consecutiveRefusals = 0
        } else if answer.ticket.kind.isAcquisitionStep, answer.vote == .refused {
            consecutiveRefusals += 1
        } else if answer.vote == .found(0) {
            // The retry after a tie will probably be granted, and has no round trip to spare.
            consecutiveRefusals = 0
        }
        answers.append(answer)
    }

    /// Ends a verification of the kind `Checks.clock`, and releases the grants that waited for it. Call this after
    /// `NodeQuarantine` has checked the time for a step.
    ///
    /// - Parameters:
    ///   - votesFrom: when the server's quarantine ends, in the light of that time.
    ///   - countsUntil: when the latest lookup expires (F1, C33).
    /// - Returns: false if the proof that the server is a primary expired while the reply was under way. The held
    ///   grants then need another verification.
    mutating func finishClockCheck(
        sentAt: Instant, at now: Instant, keyEvidence: KeyEvidence = .complete, votesFrom: Instant, countsUntil: Instant = .distantFuture
    ) -> Bool {
        guard now - primaryUntil <= Self.roleProofLifetime else { return false }
        // A grant renews the proof, because only a primary grants locks. A replica, too, says that a lock is taken.
        if isHoldingNewLock, keyEvidence == .complete { primaryUntil = sentAt }
        releaseVerifiedGrants(at: now, keyEvidence: keyEvidence, votesFrom: votesFrom, countsUntil: countsUntil)
        return true
    }

    /// Ends a verification of the kind `Checks.clockAndRole` with the reply to `INFO replication`.
    ///
    /// - Parameters:
    ///   - votesFrom: when the server's quarantine ends, in the light of the time that came before this reply.
    ///   - countsUntil: when the latest lookup expires (F1, C33).
    ///   - replicationID: the server's replication id in the handshake.
    /// - Returns: false if the reply is an error such as `-BUSY`. That proves nothing, so no held grant counts.
    /// - Throws: if the server is or was a replica. The held grants stay held, and the connection must be closed.
    mutating func finishRoleCheck(
        _ reply: ReplyTape, sentAt: Instant, at now: Instant, keyEvidence: KeyEvidence = .complete, votesFrom: Instant,
        countsUntil: Instant = .distantFuture, replicationID: @autoclosure () -> String?
    ) throws(NodeFault) -> Bool {
        guard let head = reply.head, head.kind == .bulk else {
            // Suppose that the server has granted a request, and then answers `INFO` with `-BUSY`. The grant must not count.
            // A grant of a new lock becomes `ignored`, because the server has stored its key. `failed` would tell the lease
            // that the rollback of that key need not be repeated. A granted extension becomes `failed`, because `ignored`
            // would tell the lease that no other client counts this server's votes, which may be untrue.
            releaseHeldGrants(as: .ignored, extensionsAs: .failed)
            extensionsInPause = [:]
            return false
        }
        let isKnownReply = lastRoleReply.map { reply.isText(head, $0) } ?? false
        if !isKnownReply {
            let text = reply.text(head)
            let info = ServerInfo(text)
            try Self.requireUninterruptedPrimary(info, replicationID: replicationID())
            mayHaveReplicas = mayHaveReplicas || info.mayHaveReplicas
            hasOnlineReplica = info.hasOnlineReplica
            lastRoleReply = Array(text.utf8)
        }
        primaryUntil = sentAt
        releaseVerifiedGrants(at: now, keyEvidence: keyEvidence, votesFrom: votesFrom, countsUntil: countsUntil)
        return true
    }

    /// Turns the held grants into `unknown` votes, because their `Checks` will never be answered (C8).
    mutating func connectionClosed() { dropUnverifiedVotes() }

    // MARK: Delivery

    /// Whether a grant awaits verification.
    var isHoldingGrants: Bool { firstHeld != nil }

    /// How many answers may be delivered: all before the first grant that awaits verification.
    var deliverableCount: Int { firstHeld ?? answers.count }

    /// The first `deliverableCount` answers. The array is copied only while a grant is held.
    var deliverable: [NodeAnswer] {
        guard let firstHeld else { return answers }
        return Array(answers[..<firstHeld])
    }

    /// Forgets the answers that were delivered.
    ///
    /// - Parameter count: `deliverableCount` at the time of the delivery.
    mutating func removeDelivered(_ count: Int) {
        answers.removeFirst(count)
        if isHoldingGrants { firstHeld = 0 }
    }

    // MARK: Rules

    /// The vote that takes the place of an answer whose request was written during the server's quarantine.
    ///
    /// A grant of a new lock, or of a part of one, is always `ignored`. The vote on an extension depends on whether other
    /// clients may have counted this server's votes, as they may if `isPauseDoubtful`, or in the phase `discarded`:
    ///
    /// | Others may have counted | Phase            | Server kept the key | Server restored it | Server refused |
    /// |-------------------------|------------------|---------------------|--------------------|----------------|
    /// | No                      | `quarantine`     | `ignored`           | `ignored`          | `ignored`      |
    /// | No                      | `extensionsOnly` | `granted`           | `granted`          | `refused` (*)  |
    /// | Yes                     | `extensionsOnly` | `granted`           | `refused`          | `refused`      |
    /// | Yes                     | The other two    | `failed`            | `refused`          | `refused`      |
    ///
    /// (*) `ignored` on a node that fails over.
    private func voteInQuarantine(for answer: NodeAnswer, sentIn phase: Phase) -> Vote {
        if answer.ticket.kind.isAcquisitionStep { return .ignored }
        guard isPauseDoubtful || phase == .discarded else {
            guard phase == .extensionsOnly else { return .ignored }
            // Nobody else can have held the lock since the server lost its keys. So a restored key raises no doubt (C20), and
            // after a failover, another client's key may be one whose release was not replicated.
            guard answer.vote == .refused else { return .granted() }
            return verifiesExtensions ? .ignored : .refused
        }
        // Other clients may have counted this server's votes: the pause is doubtful, or they have proved an heir (F6b). So
        // a missing key raises doubt, and no vote is `ignored`, which would remove that doubt.
        guard case .granted? = answer.vote else { return .refused }
        return phase == .extensionsOnly ? .granted() : .failed
    }

    /// Whether `voteInQuarantine` takes for granted that no other client counts the votes of a node that fails over.
    private func reliesOnPause(_ answer: NodeAnswer, sentIn phase: Phase) -> Bool {
        verifiesExtensions && !answer.ticket.kind.isAcquisitionStep && !isPauseDoubtful && phase != .discarded
    }

    /// Whether an answer grants a new lock or part of one, or extends a lease on a node that fails over. On a plain node,
    /// an extension needs no verification if the server says that it kept the key (Protocol.md#lost-keys).
    ///
    /// A refused release needs it too on a node that fails over. It has written nothing, so it may come from a replica (C28).
    private func needsVerification(_ answer: NodeAnswer) -> Bool {
        guard answer.isSubjectToQuarantine else { return verifiesExtensions && answer.lacksHoldersKey }
        if answer.ticket.kind.isAcquisitionStep { return true }
        return verifiesExtensions ? answer.vote != .refused : verifiesRestorations && answer.vote == .restored
    }

    /// Whether any grant that awaits verification is for a new lock, which only a primary can grant. An extension
    /// need not write, so a replica may grant it too.
    private var isHoldingNewLock: Bool {
        guard let firstHeld else { return false }
        return answers[firstHeld...].contains { $0.ticket.kind.isAcquisitionStep && $0.isSubjectToQuarantine }
    }

    /// Throws unless `info` shows a primary that has not been a replica since it had `replicationID`.
    private static func requireUninterruptedPrimary(_ info: ServerInfo, replicationID: String?) throws(NodeFault) {
        // A server that had no replicas for an hour also gets a new id, but no second offset.
        let wasReplica = info["master_replid"] != replicationID && info.hasSecondReplicationOffset
        guard info["role"] == "master", !wasReplica else {
            let event = info["role"] == "master" ? "was a replica for a moment" : "has become a replica"
            throw NodeFault(.notServing, "\(event), and may have lost locks; connecting again")
        }
    }

    /// Releases the held grants after their verification. They count unless the server is in quarantine, may have lost
    /// keys, or the latest lookup has expired.
    private mutating func releaseVerifiedGrants(at now: Instant, keyEvidence: KeyEvidence, votesFrom: Instant, countsUntil: Instant) {
        if now >= countsUntil {
            // Not `ignored`, because a client with a newer lookup may count this server's votes.
            releaseHeldGrants(as: .unknown, extensionsAs: .unknown)
        } else if now < votesFrom || keyEvidence == .missing {
            // Whether an extension counts in a quarantine was decided by the time of its request.
            releaseHeldGrants(as: .ignored, extensionsAs: nil)
        } else if keyEvidence == .pending, isHoldingNewLock {
            return
        } else {
            firstHeld = nil
        }
        if !extensionsInPause.isEmpty { extensionsInPause = [:] }
    }

    /// Releases the held grants, and the extensions that rely on a pause, as `unknown`.
    private mutating func dropUnverifiedVotes() {
        for index in answers.indices where extensionsInPause[answers[index].ticket] != nil {
            answers[index] = NodeAnswer(answers[index].ticket, .unknown)
        }
        extensionsInPause = [:]
        releaseHeldGrants(as: .unknown, extensionsAs: .unknown)
    }

    /// Replaces every held grant by `vote`, and releases it together with the answers behind it.
    ///
    /// A restored key becomes a refusal instead, which raises doubt (C20), because the next extension would find the key in place.
    ///
    /// - Parameter extensionVote: the vote for extensions; nil if they keep theirs. Otherwise, a refused release becomes `ignored`.
    private mutating func releaseHeldGrants(as vote: Vote, extensionsAs extensionVote: Vote?) {
        guard let first = firstHeld else { return }
        firstHeld = nil
        for index in first..<answers.count where needsVerification(answers[index]) {
            let ticket = answers[index].ticket
            guard let replacement = ticket.kind.isAcquisitionStep ? vote : extensionVote else { continue }
            guard !ticket.endsHold else {
                answers[index] = NodeAnswer(ticket, .ignored)
                continue
            }
            let lackedKey = answers[index].vote == .restored
            answers[index] = NodeAnswer(ticket, lackedKey ? .refused : replacement)
        }
    }
}
