extension NodeFault {
    /// The advice to operators on how a former replica can vote again without giving a lock to a second holder
    /// (Runbook.md#a-node-was-a-replica).
    ///
    /// The former primary keeps extending the locks of clients that are still connected to it. Those locks end within
    /// `maxTTL` after it has stopped. The restart quarantine would cover that time, but it may be turned off.
    package static let formerReplicaAdvice =
        "stop the former primary for good if this node took its place, wait for maxTTL, and only then restart this node"
}
