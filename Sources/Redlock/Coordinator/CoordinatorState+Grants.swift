import RedlockCore
import RedlockNode

/// A node's grant of a lock that counts only from `dueAt`, because the node's clock jumped forward and may have
/// expired another holder's key early.
struct DelayedGrant {
    let event: LeaseEvent
    let round: RoundID
    let dueAt: Instant
}

/// Passes the nodes' grants to their leases, normally without delay.
///
/// If a node's clock was stepped forward, its grants are held back until the lease that the step may have cut short has expired (C4).
/// To the `LeaseMachine`, that node is merely slow, and its own timer is late: the round does not time out while a grant for it is held
/// back. If the other nodes decide the round first, the grant is dropped.
extension CoordinatorState {
    /// Passes a node's grant to its lease: at once, or as a `DelayedGrant`.
    ///
    /// The grant of a reservation is never delayed. It gives nobody the lock, and would expire before its claim.
    mutating func deliver(grant event: LeaseEvent, of node: NodeID, to record: LeaseRecord, at now: Instant) {
        let delay = nodeGroup.nodes[node.index].grantDelay(at: now)
        guard delay > .zero, !record.loopState.status.isHeld, record.loopState.machine.queueEntryKind != .reservation,
            let round = record.loopState.status.openRound
        else { return step(record, event, at: now) }
        record.loopState.delayedGrants.append(DelayedGrant(event: event, round: round, dueAt: now + delay))
        leases.reschedule(record)
    }

    mutating func deliverDueGrants(to record: LeaseRecord, at now: Instant) {
        while let index = record.loopState.delayedGrants.firstIndex(where: { $0.dueAt <= now }) {
            let grant = record.loopState.delayedGrants.remove(at: index)
            step(record, grant.event, at: now)
        }
    }
}
