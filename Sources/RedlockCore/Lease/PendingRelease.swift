/// A release or rollback that some nodes have not confirmed yet. It is dropped once their keys must have expired.
///
/// A lost connection must not leave a key behind. While the connection lives, the release is written behind the request that it
/// undoes. If it breaks, the release is sent once more on the next one. A release that gets an error is repeated too,
/// because errors pass: all shards answer CLUSTERDOWN while one fails over (Protocol.md#client-states).
package struct PendingRelease: Hashable, Sendable {
    private static let firstResendDelay = Nanoseconds.milliseconds(100)
    /// How long a lock stays taken at most after a node has stopped rejecting its release.
    private static let longestResendDelay = Nanoseconds.seconds(1)

    package let token: LockToken
    /// The ID that distinguishes replies to this release from replies to the lease's other requests.
    package let number: RoundID
    /// When a caller of `release` stops waiting for confirmations. The release itself goes on in the background.
    package let confirmedBy: Instant
    /// When the release is no longer resent, because the key has expired on every node.
    package let until: Instant
    /// Whether the token belonged to a granted lease. Only then may `atLeast` keep the key; a rollback always deletes
    /// it.
    package var wasHeld = false
    package var footprint = TokenFootprint.unknown
    private let quorum: Quorum
    private let asked: NodeSet
    /// The nodes that have not confirmed the release yet.
    package private(set) var owed: NodeSet
    /// The nodes that have confirmed the release, so that no key with this token is left on them.
    package private(set) var answered = NodeSet.empty
    /// The nodes in `owed` that have answered with an error, and get the release again at `resendAt`.
    package private(set) var rejectedBy = NodeSet.empty
    /// The nodes that may execute the release twice, and then lack the token because of the first time.
    package private(set) var repeatedOn = NodeSet.empty
    /// The nodes that lacked the token before this release, while other clients could count their votes.
    private var missingOn = NodeSet.empty
    package private(set) var resendAt = Instant.distantFuture
    /// Grows by a quarter each time, so that a lock is free soon after a short fault, and a long one costs few requests.
    private var resendDelay = PendingRelease.firstResendDelay

    package init(token: LockToken, number: RoundID, to nodes: NodeSet, confirmedBy: Instant, until: Instant, quorum: Quorum) {
        self.token = token
        self.number = number
        // Nobody need wait for a key that has expired.
        self.confirmedBy = min(confirmedBy, until)
        self.until = until
        self.quorum = quorum
        self.owed = nodes
        self.asked = nodes
    }

    package mutating func answer(from node: NodeID) {
        guard owed.contains(node) else { return }
        owed.remove(node)
        rejectedBy.remove(node)
        answered.insert(node)
    }

    /// Records that a node answered the release with an error, and plans to ask it again if it may have the token.
    package mutating func recordRejection(by node: NodeID, at now: Instant) {
        guard owed.contains(node) else { return }
        guard footprint.contains(node) else { return giveUp(on: node) }
        rejectedBy.insert(node)
        repeatedOn.insert(node)
        resendAt = min(resendAt, now + resendDelay)
    }

    /// Records that a node gets the release again, over a new connection.
    package mutating func recordResend(to node: NodeID) { repeatedOn.insert(node) }

    /// Records that a node has not found the token, which says nothing if it has got the release before.
    package mutating func recordMissingToken(on node: NodeID) {
        if !repeatedOn.contains(node) { missingOn.insert(node) }
    }

    /// Records nodes that are not asked because they never had the token, and whose votes other clients can count.
    package mutating func recordAbsentToken(on nodes: NodeSet) { missingOn = missingOn.union(nodes) }

    /// Whether a quorum lacked the token, so that another client could get the lock.
    package var wasMissingOnQuorum: Bool { missingOn.count >= quorum.needed }

    /// Whether the replies that are still owed could show that a quorum lacked the token.
    package var mayProveMissing: Bool { !wasMissingOnQuorum && missingOn.union(owed.subtracting(repeatedOn)).count >= quorum.needed }

    /// Returns the nodes that must get the release again now. Another rejection plans the next time.
    package mutating func takeDueResends(at now: Instant) -> NodeSet {
        guard now >= resendAt else { return .empty }
        resendAt = .distantFuture
        resendDelay = min(resendDelay + resendDelay / 4, Self.longestResendDelay)
        return rejectedBy
    }

    /// Stops asking a node. If it still has the key, that stays until it expires.
    package mutating func giveUp(on node: NodeID) {
        owed.remove(node)
        rejectedBy.remove(node)
    }

    /// Whether every node has confirmed the release or was given up, so that nothing needs to be resent.
    package var isSettled: Bool { owed.isEmpty }

    /// Whether so many nodes have deleted the key that another client can get a quorum.
    package var isConfirmed: Bool {
        quorum.nodes - (asked.count - answered.count) >= quorum.needed
    }
}
