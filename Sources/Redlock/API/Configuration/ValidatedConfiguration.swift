package import RedlockCore
package import RedlockNode

/// A `RedlockConfiguration` that has passed validation, converted to the types and units of `RedlockCore`.
/// Every failure is an `invalidConfiguration` error that names the remedy.
struct ValidatedConfiguration: Sendable {
    /// The user's configuration, for the settings that need no conversion.
    let settings: RedlockConfiguration
    let endpoints: [NodeEndpoint]
    let quorum: Quorum
    let drift: DriftBound
    let maxTTL: Nanoseconds
    let waiting: Nanoseconds
    let waitingForNodes: Nanoseconds?
    let attemptTimeout: Nanoseconds
    /// The backoff between attempts to acquire a lock.
    let retry: RetrySchedule
    let fences: FencingParameters
    /// The settings to compare with those of other clients.
    let sharedSettings: SharedSettings
    /// The options for each `NodeClient`.
    let client: NodeClientOptions

    /// The shortest ttl. A shorter lease could protect no work: the drift allowance takes 2 ms, and a round trip the
    /// rest.
    static let minTTL = Nanoseconds.milliseconds(10)
    private static let visibleASCII = UInt8(ascii: "!")...UInt8(ascii: "~")

    init(_ settings: RedlockConfiguration) throws(RedlockError) {
        var settings = settings
        var endpoints = try Self.endpoints(settings.nodes)
        try settings.applyFailover(to: &endpoints)
        self.settings = settings
        self.endpoints = endpoints
        quorum = Quorum(nodes: endpoints.count)
        try Self.require(
            settings.keyPrefix.utf8.count <= 1024, "keyPrefix has \(settings.keyPrefix.utf8.count) bytes; at most 1024 are allowed")
        // A suspicious prefix is rejected, because cleaning it up would lock other keys than a client that uses it as written.
        if let fault = settings.keyPrefix.faultInCode { throw Self.invalid("keyPrefix \(fault)") }

        try Self.require(
            settings.driftFactor >= 0 && settings.driftFactor <= 0.5,
            "driftFactor is \(settings.driftFactor); write a fraction between 0 and 0.5, 0.01 for 1%")
        drift = settings.drift

        maxTTL = Nanoseconds(settings.maxTTL)
        try Self.require(
            maxTTL >= Self.minTTL && maxTTL <= .seconds(24 * 3600), "maxTTL is \(settings.maxTTL); it must be 10 ms to 24 h")

        waiting = try Self.positive(settings.waiting, "waiting", orZero: true)
        waitingForNodes = try Self.positiveIfSet(settings.waitingForNodes, "waitingForNodes", orZero: true)
        attemptTimeout = try Self.positive(settings.attemptTimeout, "attemptTimeout")
        retry = try Self.retrySchedule(settings.backoff, "backoff")
        try Self.require((1...64).contains(settings.lanes), "lanes is \(settings.lanes); it must be 1 to 64")
        if let fault = settings.holderName.flatMap({ LockValue.fault(ofName: $0.text) }) { throw Self.invalid("holderName \(fault)") }

        fences = settings.fences
        sharedSettings = settings.sharedSettings(of: endpoints)
        client = try Self.nodeClientOptions(settings, sharedSettings, nodeCount: endpoints.count)
        if settings.fencing { try requireScripts(for: "a fencing token", otherwise: "set fencing to false") }
    }

    /// Validates the nodes: their number, their addresses, and that no server is listed twice.
    private static func endpoints(_ nodes: [RedlockConfiguration.Node]) throws(RedlockError) -> [NodeEndpoint] {
        try require(!nodes.isEmpty, "there are no nodes; add the URL of a Redis server\(Setting.platformAdvice(System.variable))")
        try require(
            nodes.count <= NodeSet.capacity,
            "there are \(nodes.count) nodes; at most \(NodeSet.capacity) are allowed, and 3 or 5 are usual")
        var endpoints: [NodeEndpoint] = []
        var indexByIdentity: [[UInt8]: Int] = [:]
        for (index, node) in nodes.enumerated() {
            let endpoint: NodeEndpoint
            do {
                endpoint = try node.endpoint.get()
            } catch {
                throw invalid("node \(index + 1) cannot be used: \(error)")
            }
            if let first = indexByIdentity.updateValue(index, forKey: endpoint.identity) {
                throw invalid(
                    "nodes \(first + 1) and \(index + 1) are the same server (\(endpoint)), which would vote twice; "
                        + "list it once, \(SharedSettings.inAllClients)")
            }
            endpoints.append(endpoint)
        }
        return endpoints
    }

    private static func nodeClientOptions(
        _ settings: RedlockConfiguration, _ shared: SharedSettings, nodeCount: Int
    ) throws(RedlockError) -> NodeClientOptions {
        let connection = settings.connection
        var client = NodeClientOptions()
        client.connectTimeout = try positive(connection.timeout, "connection.timeout")
        client.stallTimeout = try positive(connection.longestSilence, "connection.longestSilence")
        client.reconnect = try retrySchedule(connection.reconnect, "connection.reconnect")
        try require(
            (1...1_000_000).contains(connection.requestLimit),
            "connection.requestLimit is \(connection.requestLimit); it must be 1 to 1,000,000")
        client.inFlightLimit = connection.requestLimit
        client.replacementTimeout = max(Nanoseconds(settings.attemptTimeout) / 4, .milliseconds(20))
        let isVisibleASCII = !connection.clientName.isEmpty && connection.clientName.utf8.allSatisfy(Self.visibleASCII.contains)
        try require(
            isVisibleASCII && connection.clientName.utf8.count <= 128,
            "connection.clientName must be 1 to 128 ASCII characters without spaces")
        client.clientName = shared.name(behind: connection.clientName)
        client.longestLock = settings.longestLock
        client.quarantine = settings.quarantine
        client.drift = settings.drift
        client.usesScripts = settings.usesScripts
        client.keyPrefix = settings.markerPrefix ?? settings.keyPrefix
        client.isOnlyNode = nodeCount == 1
        return client
    }

    static func positiveIfSet(_ duration: Duration?, _ name: String, orZero: Bool = false) throws(RedlockError) -> Nanoseconds? {
        try duration.map { duration throws(RedlockError) in try positive(duration, name, orZero: orZero) }
    }

    private static func retrySchedule(_ retry: RedlockConfiguration.Retry, _ name: String) throws(RedlockError) -> RetrySchedule {
        try require(retry.base <= retry.cap, "\(name).base (\(retry.base)) is longer than \(name).cap (\(retry.cap))")
        return RetrySchedule(base: try positive(retry.base, "\(name).base"), cap: try positive(retry.cap, "\(name).cap"))
    }

    /// Validates that the setting called `name` is positive, or zero if `orZero` allows it, and converts it to
    /// nanoseconds.
    static func positive(_ duration: Duration, _ name: String, orZero: Bool = false) throws(RedlockError) -> Nanoseconds {
        try require(
            duration > .zero || orZero && duration == .zero,
            "\(name) is \(duration); it must be \(orZero ? "zero or more" : "more than zero")")
        return max(Nanoseconds(duration), orZero ? .zero : Nanoseconds(1))
    }

    static func require(_ condition: Bool, _ message: @autoclosure () -> String) throws(RedlockError) {
        guard condition else { throw invalid(message()) }
    }

    private static func invalid(_ message: String) -> RedlockError { RedlockError(.invalidConfiguration, message) }
}

// MARK: - Derived values, shared with the `redlock` command

extension RedlockConfiguration {
    package var drift: DriftBound { DriftBound(factor: driftFactor) }
    package var fences: FencingParameters { FencingParameters(quarantine: longestLock) }

    /// The longest time that a node can keep a lock: `maxTTL` plus drift, called Q in Protocol.md. Every lease that was
    /// granted longer ago has ended.
    package var longestLock: Nanoseconds { Nanoseconds(maxTTL) + drift.drift(over: Nanoseconds(maxTTL)) }

    /// How long a node must have been up before its votes count; nil if restarted nodes are not quarantined.
    package var quarantine: Nanoseconds? { quarantinesRestartedNodes ? longestLock : nil }

    /// How far apart the clocks of two nodes may be while fencing tokens still rise (assumption A5). There is a limit
    /// even without the quarantine, because nodes that save every write still expire unused fencing counters.
    package var clockTolerance: Nanoseconds {
        quarantinesRestartedNodes ? fences.clockTolerance : fences.timeToLive - fences.hintClamp * 2
    }

    /// The `SharedSettings` of a client with these nodes.
    package func sharedSettings(of nodes: [NodeEndpoint]) -> SharedSettings {
        SharedSettings(
            maxTTL: Nanoseconds(maxTTL), drift: drift, nodes: nodes, prefix: comparablePrefix(on: nodes),
            quarantines: quarantinesRestartedNodes && !nodes.contains(where: \.isThrowaway), voterKeys: voterKeys(on: nodes))
    }
}
