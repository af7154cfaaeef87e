/// One node's answer in a round.
package enum Vote: Hashable, Sendable {
    /// The node granted the request. `fence` is the fencing token that it proposed, or 0 without fencing.
    case granted(fence: UInt64 = 0)
    /// The node had lost the key of a held lease, and the extension has restored it.
    case restored
    /// The node refused the request because the lock's key has another value.
    case refused
    /// The node answered with an error. It may still have stored our key.
    case failed
    /// The node is quarantined or paused, so no client counts its vote. It may have stored our key.
    case ignored
    /// The node did not answer, the connection broke, or its grant could not be verified. It may execute the request, even later.
    case unknown
    /// The answer to `NodeRequest.probeHolder`: a hash of the value of the lock's key, or 0 if the node has no such key.
    case found(UInt64)
}
