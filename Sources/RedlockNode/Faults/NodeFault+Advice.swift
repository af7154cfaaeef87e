extension NodeFault {
    /// How a former replica can vote again without giving a lock to a second holder (Runbook.md#a-node-was-a-replica).
    ///
    /// The former primary goes on extending the locks of clients that are still connected to it. Those locks end within `maxTTL` after it
    /// has stopped. The quarantine after the restart would cover that time, but it may be off.
    package static let formerReplicaAdvice =
        "stop the former primary for good if this node took its place, wait for maxTTL, and only then restart this node"
}
