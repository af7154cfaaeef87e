import RedlockNode

extension KeyLoss.Cause {
    /// What has happened, as the rest of a sentence that begins with the node's name.
    var event: String {
        switch self {
        case .eviction: "has evicted keys"
        case .flush: "may have been flushed"
        case .statisticsReset: "may have lost keys before its statistics were reset"
        }
    }
}
