import RedlockCore
import RedlockNode

/// Handles what the nodes say.
extension CoordinatorState {
    mutating func read(_ answers: [NodeAnswer], from id: NodeID) {
        requests.unreadSince = nil
        nodeGroup.health.heard(from: id)
        tick { state in
            for answer in answers {
                if answer.ticket.kind.isRelease {
                    state.answerRelease(answer.vote, answer.ticket, from: id)
                } else if let vote = answer.vote {
                    state.count(vote, answer.ticket, from: id)
                } else {
                    state.resend(answer.ticket, to: id)
                }
            }
        }
    }

    private mutating func count(_ vote: Vote, _ ticket: NodeTicket, from id: NodeID) {
        if ticket.kind.isEnqueue { answerRelease(vote, ticket, from: id) }
        let round = RoundID(ticket.round)
        guard let record = leases[ticket.lease] else { return }
        if record.runtime.status.openRound != round {
            // Most answers after the quorum are for rounds that are over.
            switch vote {
            case .granted: return record.runtime.machine.learnLate(vote, of: id, in: round)
            case .found: return
            default: guard record.runtime.status.isHeld else { return }
            }
        }
        // Read after the vote arrived, because a lease is granted only if it is still valid now.
        let now = environment.now()
        if !record.runtime.status.isHeld { record.journal?.note("answer", id, vote, at: now) }
        if case .granted = vote, ticket.kind.takesLock { return deliver(grant: .voted(id, vote, round), of: id, to: record, at: now) }
        step(record, .voted(id, vote, round), at: now)
    }

    /// The node forgot the script. Sends the request again to it, in full, if the round is still open.
    private mutating func resend(_ ticket: NodeTicket, to node: NodeID) {
        guard let record = leases[ticket.lease], nodeGroup.nodes[node.index].isUp,
            let request = record.runtime.machine.request(ofRound: RoundID(ticket.round))
        else {
            // Nobody wants that place any more, but the token before it may have the lock still.
            if ticket.kind.isEnqueue { answerRelease(.failed, ticket, from: node) }
            return
        }
        addToBatch(request, of: record, as: .source, to: NodeSet([node]), ticket)
    }

    /// A node has answered a release, or its connection has ended. An answer to a request for a place says too that the token before it is gone.
    private mutating func answerRelease(_ vote: Vote?, _ ticket: NodeTicket, from node: NodeID) {
        guard let record = leases[ticket.lease], let index = record.runtime.releases.firstIndex(where: { $0.number.number == ticket.round })
        else { return }
        switch vote {
        // The script did not run. A plain release may.
        case .failed where ticket.kind.isEnqueue: addToBatch(record.runtime.releases[index], of: record, to: NodeSet([node]))
        case nil: addToBatch(record.runtime.releases[index], of: record, as: .source, to: NodeSet([node]))
        case .unknown, .found: break  // owed still: written when the node is back
        default: if record.runtime.answerRelease(index, from: node, isDeleted: vote != .failed) { leases.plan(record) }
        }
    }

    /// A node gave a lock to somebody here who waited for it.
    mutating func take(_ handovers: [Handover], from id: NodeID, run: String?) {
        let now = environment.now()
        let node = nodeGroup.nodes[id.index]
        // Counts like any vote of this server: not if it restarted, and only as long as we are connected to it.
        guard node.isUp, node.refusal == nil, node.identity?.runID == run, node.quarantineEnd(at: now) == nil else { return }
        tick { state in
            for handover in handovers {
                guard let record = state.leases[handover.lease] else { continue }
                record.journal?.note("handover", id, at: now)
                let grant = LeaseEvent.handedOver(id, token: handover.token, .granted(fence: handover.fence))
                state.deliver(grant: grant, of: id, to: record, at: now)
            }
        }
    }

    mutating func changed(_ id: NodeID, isUp: Bool) {
        tick { state in
            let now = state.environment.now()
            state.nodeGroup.changed(id, isUp: isUp, at: now)
            if isUp {
                state.repay(id)
                state.restore(at: now)
            }
        }
    }

    mutating func clock(of id: NodeID, wasSetBy step: Nanoseconds) {
        nodeGroup.warn(thatClockOf: id, wasSetBy: step)
        // The node may have ended locks too early. Or the clocks are right, and this process stood still together with its own.
        if step > .zero { coordinator.onLoop { $0.tick { state in state.restore(at: state.environment.now()) } } }
    }

    /// The node is back, so releases that it has not answered are sent once more.
    private mutating func repay(_ node: NodeID) {
        for record in leases.all {
            for pending in record.runtime.releases where pending.owed.contains(node) {
                addToBatch(pending, of: record, to: NodeSet([node]))
            }
        }
    }

    /// A node may have lost keys. So every lease that is held is stored there again: 20,000 in a second, in turn.
    private mutating func restore(at now: Instant) {
        guard leases.openCount > 0 else { return }
        var restoreAt = now
        for record in leases.all where record.runtime.status.isHeld {
            step(record, .nodeReturned(restoreAt: restoreAt), at: now)
            restoreAt = restoreAt + Nanoseconds(50_000)
        }
    }
}
