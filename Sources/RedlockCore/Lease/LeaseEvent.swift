/// What can happen to a lease. Events are past facts; the instant is handed in beside them.
package enum LeaseEvent: Hashable, Sendable {
    /// Somebody wants the lock. The seed feeds the jitter of this lease.
    case started(token: LockToken, seed: UInt64)
    /// Somebody wants the lock, and others of this process wait for it already.
    case queuedLocally(seed: UInt64)
    /// The lease is the first of its process that waits for this lock. So it stands in line at the nodes, with this token.
    case promotedToHead(fresh: LockToken)
    /// A node answered a round.
    case voted(NodeID, Vote, RoundID)
    /// A node gave the lock to a token that stood in line there.
    case handedOver(NodeID, token: LockToken, Vote)
    /// The instant named by `wakeAt` has come. The token is used if a new attempt begins now, and then only.
    case woke(fresh: LockToken)
    /// A node is back that could not be reached, and may have lost the key. A lease that is held is stored there at this instant.
    case nodeReturned(restoreAt: Instant)
    /// The holder asks for an extension to this ttl.
    case extensionRequested(ttl: Nanoseconds)
    /// The holder asks for a larger fencing token, which it shares with other leases of its own.
    case raiseRequested(fence: UInt64)
    /// The holder is done.
    case releaseRequested
    /// The caller no longer wants the lock.
    case cancelled
    /// The client ends: it waits for no lock and extends no lease any more.
    case shutDown
}

/// What must be done, in this order. Effects are plain values: no continuation, task, timer or closure is in them.
package enum LeaseEffect: Hashable, Sendable {
    /// Write this request to these nodes; their answers come back as votes of this round.
    case send(NodeRequest, to: NodeSet, round: RoundID)
    /// Delete the key where it still has this token. Owed to each of these nodes until it answered or `until` has
    /// passed; ordered behind whatever was sent to the node before.
    case release(token: LockToken, to: NodeSet, until: Instant)
    /// The lock is held: `holding` says until when.
    case granted
    /// The lock was not obtained and will not be.
    case failed(AcquireFailure)
    /// Validity has moved forward. `requested` tells an asked-for extension from an automatic one.
    case extended(requested: Bool)
    /// The larger fencing token is the lease's now.
    case raised
    /// Validity stands where it stood.
    case extensionFailed(ExtensionFailure, requested: Bool)
    /// The holder must stop now, while the lock is still valid: it will not be extended any more.
    case mustStop
    /// The lease is over without a release, because its validity ended. Final.
    case lost
}

/// A request of a round, as every node gets it.
package enum NodeRequest: Hashable, Sendable {
    case acquire(token: LockToken, ttl: Nanoseconds, fencing: Bool)
    /// Take the lock, or stand in line for it and take it when it is handed over. Also gives back what the
    /// token `insteadOf` has: a place in line, or the lock itself.
    case enqueue(token: LockToken, ttl: Nanoseconds, insteadOf: LockToken?, fencing: Bool)
    /// Phase 2 of a fenced acquire: store the agreed counter beside the key, if the key is ours.
    case raise(token: LockToken, fence: UInt64)
    case extend(token: LockToken, ttl: Nanoseconds)
    /// Say whose key the lock has.
    case probeHolder
}

package enum AcquireFailure: Hashable, Sendable {
    /// Enough nodes answered, and somebody else's lock is on too many of them.
    case contended
    /// Too many nodes did not answer or could not serve.
    case unreachable
    /// A quorum granted, but so late that nothing of the validity is left before the holder would have to stop.
    case expired
    case cancelled
}

package enum ExtensionFailure: Hashable, Sendable {
    /// Another client may have the lock, or an operator took it away. The holder is told to stop.
    case refused
    /// Some nodes hold another value, and the others make no quorum. Worth another try inside the validity.
    case contended
    /// Too many nodes did not answer or could not serve. Worth another try inside the validity.
    case unreachable
    /// The lease is not held any more, or its end has already been told.
    case notHeld
    /// Another extension is under way; they are made one at a time.
    case underWay
}
