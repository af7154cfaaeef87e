package import RedlockCore

/// What became of a request.
package struct NodeAnswer: Hashable, Sendable {
    package let ticket: NodeTicket
    /// The node's vote. Nil if it does not know the script any more (SCRIPT FLUSH, restart): it has to be sent in full.
    ///
    /// A release is `granted` if the node executed it, so nothing of the token is left there, and `failed` if the node said that it did not. If the
    /// connection ended first, the vote is `unknown`, and a release is owed still.
    package let vote: Vote?

    init(_ ticket: NodeTicket, _ vote: Vote) { (self.ticket, self.vote) = (ticket, vote) }

    /// Whether it proves anything only if the server has not forgotten locks: a restarted node may have lost our key and stored
    /// somebody else's.
    var needsTrust: Bool {
        switch vote {
        case .granted, .restored: !ticket.kind.isRelease
        case .refused: ticket.kind == .extend || ticket.kind == .plainExtend
        default: false
        }
    }
}

/// Turns a reply into a vote. No other code knows what a reply says about a lock.
extension NodeAnswer {
    /// Reads the reply on `tape` to the request of `ticket`. Sets `fault` if the node said why it could not serve.
    init(_ ticket: NodeTicket, reply tape: borrowing ReplyTape, fault: inout NodeFault?) {
        self.ticket = ticket
        if ticket.kind == .probeHolder, let value = Self.value(tape) {
            vote = .found(value.isEmpty ? 0 : LockValue.hash(value))
            return
        }
        guard let head = tape.head else {
            vote = .failed
            return
        }
        switch head.kind {
        case .error where tape.hasPrefix(head, "NOSCRIPT"):
            vote = nil
        case .error where tape.hasPrefix(head, "WRONGTYPE") && ticket.kind == .plainExtend:
            // A key of another type has replaced the lock. The scripts answer 0 for that, and SET NX refuses it. Where they fail, it is the
            // counter that has another type.
            vote = .refused
        case .error:
            fault = NodeFault(errorReply: tape.text(head))
            vote = .failed
        default:
            let answer = Self.vote(ticket.kind, head, tape)
            if answer == nil { fault = NodeFault(.protocolViolation, "does not answer a lock request as Redis does") }
            vote = answer ?? .failed
        }
    }

    /// The value of the lock's key; empty if there is no key. If the key is no text, the lock counts as taken.
    static func value(_ tape: ReplyTape) -> [UInt8]? {
        switch tape.value() {
        case .bulk(let value): value
        case .null: []
        case .error(let text) where text.hasPrefix("WRONGTYPE"): Array("WRONGTYPE".utf8)
        default: nil
        }
    }

    private static func vote(_ kind: NodeTicket.Kind, _ head: ReplyTape.Token, _ tape: ReplyTape) -> Vote? {
        switch (kind, head.kind) {
        case (.acquire, .status), (.plainExtend, .status): tape.isText(head, "OK") ? .granted() : nil
        case (.acquire, .null), (.plainExtend, .null): .refused
        case (.fencedAcquire, .integer), (.fencedEnqueue, .integer):
            head.value > 0 ? .granted(fence: UInt64(head.value)) : .refused
        case (.acquireShared, .integer), (.enqueue, .integer), (.raise, .integer):
            head.value > 0 ? .granted() : .refused
        case (.extend, .integer): head.value == 2 ? .restored : head.value > 0 ? .granted() : .refused
        case (.release, .integer), (.plainRelease, .null): .granted()
        case (.plainRelease, .status): tape.isText(head, "OK") ? .granted() : nil
        default: nil
        }
    }
}
