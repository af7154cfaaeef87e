/// An input of `LeaseMachine`: something that has happened to a lease. The time is passed in beside the event.
package enum LeaseEvent: Hashable, Sendable {
    /// A caller wants the lock, and its first attempt uses `token`. `seed` initializes the lease's `Jitter`.
    case started(token: LockToken, seed: UInt64)
    /// A caller wants the lock, and must queue behind other calls of the same client.
    case queuedLocally(seed: UInt64)
    /// The lease has become the head of its local queue, and enqueues at the nodes with the token `fresh`.
    case promotedToHead(fresh: LockToken)
    /// A node has voted in a round.
    case voted(NodeID, Vote, RoundID)
    /// A node has handed the lock over to a token in its wait queue.
    case handedOver(NodeID, token: LockToken, Vote)
    /// A node that fails over has announced a handover to `token`. Its message does not count as a vote, so the lease claims
    /// the lock with the new token `fresh`.
    case handoverSuspected(token: LockToken, fresh: LockToken)
    /// The client can now be notified of handovers, so a lease in the nodes' queues renews its entry with the token `fresh`.
    case subscribed(fresh: LockToken)
    /// `LeaseMachine.wakeAt` has come. The token `fresh` is used only if the lease requests the lock again.
    case woke(fresh: LockToken)
    /// A node has reconnected, and may have lost the key. A held lease restores its key there at `restoreAt`.
    case nodeReturned(restoreAt: Instant)
    /// The holder asks to extend the lease to this ttl.
    case extensionRequested(ttl: Nanoseconds)
    /// The holder asks for a larger fencing token, so that all locks of one call have the same token.
    case raiseRequested(fence: UInt64)
    /// The holder releases the lock.
    case releaseRequested
    /// The holder has dropped the lease without releasing it, and may still be at work.
    case dropped
    /// The caller has stopped waiting for the lock.
    case cancelled
    /// The client is shutting down, so it waits for no lock and extends no lease any more.
    case shutDown

    package var isRefusal: Bool {
        if case .voted(_, .refused, _) = self { true } else { false }
    }
}

/// An output of `LeaseMachine`: something that its driver must do, in the order given.
///
/// Effects are plain values, without continuations, timers or closures, so tests can compare them.
package enum LeaseEffect: Hashable, Sendable {
    /// Write the request to these nodes, and report their answers as votes of this round.
    case send(NodeRequest, to: NodeSet, round: RoundID)
    /// Delete the lock's key wherever it still has this token.
    ///
    /// The release follows all earlier requests to each node, and is resent until that node confirms it or `until` has passed.
    case release(token: LockToken, to: NodeSet, until: Instant)
    /// Give the caller its lease. `LeaseMachine.holding` has the validity and the fencing token.
    case granted
    /// End the call without the lock.
    case failed(AcquireFailure)
    /// Make the lease's extended validity visible to its holder. `requested` is false for an automatic extension.
    case extended(requested: Bool)
    /// Make the lease's new, larger fencing token visible to its holder.
    case raised
    /// Report a failure to extend the lease or to raise its fencing token. The lease's validity is unchanged.
    case extensionFailed(ExtensionFailure, requested: Bool)
    /// Tell the holder to stop its work now, because the lease will not be extended again.
    case mustStop
    /// Report that the lease's validity has ended without a release. No effect follows this one.
    case lost
}

/// A request that a lease sends to the nodes. All nodes of one round get the same.
package enum NodeRequest: Hashable, Sendable {
    /// Store the token under the lock's key if the lock is free.
    case acquire(token: LockToken, ttl: Nanoseconds, fencing: Bool)
    /// Take the lock if it is free, and join its wait queue otherwise.
    ///
    /// The node first releases whatever the token `insteadOf` has there: a queue entry, or the lock itself.
    case enqueue(token: LockToken, ttl: Nanoseconds, insteadOf: LockToken?, fencing: Bool)
    /// Store the agreed fencing token in the lock's counter, if the key has this token.
    case raise(token: LockToken, fence: UInt64)
    /// Reset the ttl of the key if it has this token, or restore the key if the node has lost it.
    case extend(token: LockToken, ttl: Nanoseconds)
    /// Read the value of the lock's key.
    case probeHolder
}

/// Why a call did not get its lock.
package enum AcquireFailure: Hashable, Sendable {
    /// Enough nodes answered, but other clients' keys left no quorum.
    case contended
    /// Other clients' keys left no quorum, and none of those clients was found to hold the lock.
    case tied
    /// Too many nodes did not answer or could not vote.
    case unreachable
    /// A quorum granted the lock, but so late that the holder would have had to stop at once.
    case expired
    case cancelled
}

/// Why a lease could not be extended, or its fencing token could not be raised.
package enum ExtensionFailure: Hashable, Sendable {
    /// Another client may have the lock, or an operator released it by force. The holder is told to stop.
    case refused
    /// Some nodes store another client's key, and the others are too few for a quorum. A retry within the validity may
    /// succeed.
    case contended
    /// Too many nodes did not answer, could not vote, or lacked the key. A retry within the validity may succeed.
    case unreachable
    /// The lease has ended, or its holder has already been told to stop.
    case notHeld
    /// Another extension is in flight, and a lease makes only one at a time.
    case underWay
}
