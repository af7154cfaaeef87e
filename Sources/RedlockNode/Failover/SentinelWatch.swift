/// Notices an address that leads to several Sentinels in turn, which breaks assumption B1. A pure value.
struct SentinelWatch {
    private static let mostRememberedIDs = 8

    /// The distinct ids that have answered at each Sentinel's address, the latest last.
    private var sentinelIDs: [NodeEndpoint.Address: [String]] = [:]
    private var hasWarnedOfSharedName = false

    /// Records which Sentinel has answered at an address. A Sentinel that was set up anew has a new id, but an id that
    /// comes back shows that the address leads to several Sentinels.
    ///
    /// - Returns: a warning, at most once, as the rest of a sentence that begins with the node's name.
    mutating func recordSentinel(_ id: String, at address: NodeEndpoint.Address) -> String? {
        let known = sentinelIDs[address] ?? []
        guard known.last != id else { return nil }
        sentinelIDs[address] = (known.filter { $0 != id } + [id]).suffix(Self.mostRememberedIDs)
        guard known.contains(id), !hasWarnedOfSharedName else { return nil }
        hasWarnedOfSharedName = true
        return "lists \(address.text), which routes to several Sentinels in turn, so two clients can hold one lock when those disagree; "
            + "list each Sentinel under a name of its own, in Kubernetes the pods of a headless Service, \(SharedSettings.inAllClients)"
    }
}
