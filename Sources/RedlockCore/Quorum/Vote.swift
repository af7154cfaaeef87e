/// One node's answer in a round.
package enum Vote: Hashable, Sendable {
    /// The node did what was asked. `fence` is the fencing token that it proposed, 0 without fencing.
    case granted(fence: UInt64 = 0)
    /// The node did not have the key of a held lease, and stores it now.
    case restored
    /// The node stores another value, so it holds nothing of ours.
    case refused
    /// The node could not serve the request. It may still have stored our key.
    case failed
    /// The node may have forgotten locks, so no client counts its votes. It may have stored our key.
    case ignored
    /// The node did not answer, or the connection broke. It may execute the request, even later.
    case unknown
    /// Whose key the node has, as a hash of its value; 0 if it has none. The answer to `NodeRequest.look`.
    case found(UInt64)
}
