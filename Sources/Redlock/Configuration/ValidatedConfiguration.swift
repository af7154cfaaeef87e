package import RedlockCore
package import RedlockNode

/// A configuration that was checked, in the units of the rules.
struct ValidatedConfiguration: Sendable {
    /// What needs no other units.
    let settings: RedlockConfiguration
    let endpoints: [NodeEndpoint]
    let quorum: Quorum
    let drift: DriftBound
    let maxTTL: Nanoseconds
    let waiting: Nanoseconds
    let waitingForNodes: Nanoseconds?
    let attemptTimeout: Nanoseconds
    let retry: RetrySchedule
    let fences: FencingParameters
    /// What all clients of the same locks must share.
    let leaseParameters: SharedSettings
    let client: NodeClientOptions

    /// A shorter lock could not protect any work: drift takes 2 ms, and a round trip the rest.
    static let minTTL = Nanoseconds.milliseconds(10)

    init(_ settings: RedlockConfiguration) throws(RedlockError) {
        self.settings = settings
        endpoints = try Self.endpoints(settings.nodes)
        quorum = Quorum(nodes: endpoints.count)
        try Self.require(
            settings.keyPrefix.utf8.count <= 1024, "keyPrefix has \(settings.keyPrefix.utf8.count) bytes; at most 1024 are allowed")
        // Removing it here would lock other keys than clients of earlier versions do.
        if let fault = settings.keyPrefix.faultInCode { throw Self.invalid("keyPrefix \(fault)") }

        try Self.require(
            settings.driftFactor >= 0 && settings.driftFactor <= 0.5,
            "driftFactor is \(settings.driftFactor); write a fraction between 0 and 0.5, 0.01 for 1 %")
        drift = settings.drift

        maxTTL = Nanoseconds(settings.maxTTL)
        try Self.require(
            maxTTL >= Self.minTTL && maxTTL <= .seconds(24 * 3600), "maxTTL is \(settings.maxTTL); it must be 10 ms to 24 h")

        waiting = try Self.positive(settings.waiting, "waiting", orZero: true)
        waitingForNodes = try Self.positiveIfSet(settings.waitingForNodes, "waitingForNodes", orZero: true)
        attemptTimeout = try Self.positive(settings.attemptTimeout, "attemptTimeout")
        retry = try Self.schedule(settings.backoff, "retry")
        try Self.require((1...64).contains(settings.lanes), "lanes is \(settings.lanes); it must be 1 to 64")
        if let fault = settings.holderName.flatMap({ LockValue.fault(ofName: $0.text) }) { throw Self.invalid("holderName \(fault)") }

        fences = settings.fences
        leaseParameters = settings.terms(of: endpoints)
        client = try Self.client(settings, leaseParameters)
        if settings.fencing { try requireScripts(for: "a fencing token", otherwise: "set fencing to false") }
    }

    private static func endpoints(_ nodes: [RedlockConfiguration.Node]) throws(RedlockError) -> [NodeEndpoint] {
        try require(!nodes.isEmpty, "there are no nodes; add the URLs of 3 or 5 independent Redis servers")
        try require(
            nodes.count <= NodeSet.capacity, "there are \(nodes.count) nodes; at most \(NodeSet.capacity) are allowed, and 3 or 5 are usual"
        )
        var endpoints: [NodeEndpoint] = []
        var seen: [[UInt8]: Int] = [:]
        for (index, node) in nodes.enumerated() {
            let endpoint: NodeEndpoint
            do { endpoint = try node.endpoint.get() } catch { throw invalid("node \(index + 1) cannot be used: \(error)") }
            if let first = seen.updateValue(index, forKey: endpoint.identity) {
                throw invalid("nodes \(first + 1) and \(index + 1) are the same server (\(endpoint)), which would vote twice; list it once")
            }
            endpoints.append(endpoint)
        }
        return endpoints
    }

    private static func client(_ settings: RedlockConfiguration, _ terms: SharedSettings) throws(RedlockError) -> NodeClientOptions {
        let connection = settings.connection
        var client = NodeClientOptions()
        client.connectTimeout = try positive(connection.timeout, "connection.timeout")
        client.stallTimeout = try positive(connection.longestSilence, "connection.stallTimeout")
        client.reconnect = try schedule(connection.reconnect, "connection.reconnect")
        try require(
            (1...1_000_000).contains(connection.requestLimit),
            "connection.inFlightLimit is \(connection.requestLimit); it must be 1 to 1,000,000")
        client.inFlightLimit = connection.requestLimit
        client.replacementTimeout = max(Nanoseconds(settings.attemptTimeout) / 4, .milliseconds(20))
        let isPlainWord = !connection.clientName.isEmpty && connection.clientName.utf8.allSatisfy { $0 > 0x20 && $0 < 0x7F }
        try require(
            isPlainWord && connection.clientName.utf8.count <= 128, "connection.clientName must be 1 to 128 ASCII characters without spaces"
        )
        client.clientName = terms.name(behind: connection.clientName)
        (client.longestLock, client.quarantine) = (settings.longestLock, settings.quarantine)
        client.drift = settings.drift
        client.handshakeKind = settings.handshakeKind
        return client
    }

    /// The terms of one request. Without time to wait there is a single try: it is repeated within its own time, and only if connections
    /// broke under it or nobody got the lock.
    func leaseParameters(_ request: LockRequest, startedAt: Instant, giveUpAt: Instant?) throws(RedlockError) -> LeaseParameters {
        let options = request.options
        let ttl = max(try self.ttl(request.ttl), try leastTTL(options.atLeast))
        let validity = drift.validity(of: ttl)
        let margin = try Self.positiveIfSet(options.safetyMargin, "safetyMargin", orZero: true) ?? ttl / 10
        try Self.require(
            margin < validity,
            "safetyMargin is \(margin), but the lease is valid for only \(validity); use a smaller margin or a longer ttl"
        )
        let maximumHold = try Self.positiveIfSet(options.maximumHold, "maximumHold")
        let timeout = min(attemptTimeout, ttl / 2)
        // Those who share a lock change nothing that a fencing token would protect.
        let fencing = request.mode == .exclusive && (options.fencing ?? settings.fencing)
        if fencing { try requireScripts(for: "a fencing token", otherwise: "set fencing to false") }
        if request.mode == .shared { try requireScripts(for: "a shared lock", otherwise: "take the lock alone") }
        let end = giveUpAt.flatMap { $0 > startedAt ? $0 : nil }
        var terms = LeaseParameters(quorum: quorum, ttl: ttl, attemptTimeout: timeout)
        terms.drift = drift
        terms.retry = retry
        terms.safetyMargin = margin
        terms.giveUpAt = end ?? startedAt + timeout
        terms.waits = end != nil
        terms.queues = end != nil && settings.usesScripts
        terms.restores = settings.usesScripts
        terms.fencing = fencing
        if options.extendsItself { terms.autoExtension = AutoExtension(maximumHold: maximumHold) }
        // A call with several requests decides for each of them.
        terms.waitingForNodes =
            try Self.positiveIfSet(options.waitingForNodes, "waitingForNodes", orZero: true)
            ?? (request.callStartedAt == nil ? waitingForNodes : nil)
        return terms
    }

    /// Fails if this client may not run the scripts that something needs.
    func requireScripts(for thing: String, otherwise remedy: String) throws(RedlockError) {
        try Self.require(settings.usesScripts, "\(thing) needs scripts, but usesScripts is false; \(remedy), or let the client use scripts")
    }

    /// The ttl of an extension.
    ///
    /// Without scripts, a node takes each ttl as it comes, even if a late request brings an earlier one. So it has to be always the same.
    func ttl(_ duration: Duration, extending ttl: Nanoseconds) throws(RedlockError) -> Nanoseconds {
        let longer = try self.ttl(duration)
        if longer > ttl { try requireScripts(for: "a longer ttl than the lease began with", otherwise: "begin with the longest ttl") }
        return settings.usesScripts ? longer : ttl
    }

    /// The nodes must keep the lock for the time that it has to stay taken, even if this process dies.
    private func leastTTL(_ atLeast: Duration?) throws(RedlockError) -> Nanoseconds {
        guard let atLeast else { return .zero }
        let span = try Self.positive(atLeast, "atLeast", orZero: true)
        try Self.require(
            span <= maxTTL, "atLeast is \(atLeast), but maxTTL is \(maxTTL); use a shorter time, or raise maxTTL in every client")
        return min(.milliseconds((span + drift.drift(over: span)).wholeMilliseconds + 1), maxTTL)
    }

    /// A ttl in whole milliseconds, as the nodes count it.
    func ttl(_ duration: Duration) throws(RedlockError) -> Nanoseconds {
        let ttl = Nanoseconds.milliseconds(Nanoseconds(duration).wholeMilliseconds)
        try Self.require(
            ttl >= Self.minTTL, "the ttl is \(duration); it must be 10 ms or more, because clock drift and a round trip are subtracted")
        try Self.require(
            ttl <= maxTTL,
            "the ttl is \(duration), but maxTTL is \(maxTTL); use a shorter ttl and extend the lease, or raise maxTTL in every client")
        try Self.require(
            drift.validity(of: ttl) > .zero,
            "the ttl is \(duration), but clock drift may use up \(drift.allowance(for: ttl)) of it; use a longer ttl")
        return ttl
    }

    func key(_ resource: String) throws(RedlockError) -> LockKey {
        try Self.require(!resource.isEmpty, "the name of the resource is empty")
        let key = LockKey(settings.keyPrefix.isEmpty ? resource : settings.keyPrefix + resource)
        try Self.require(!key.isReserved, LockKey.besideFault)
        try Self.require(
            key.name.utf8.count <= LockKey.byteLimit,
            "the resource's key has \(key.name.utf8.count) bytes; at most \(LockKey.byteLimit) are allowed; use a hash of the name")
        return key
    }

    func waiting(_ duration: Duration?) throws(RedlockError) -> Nanoseconds {
        try Self.positiveIfSet(duration, "waiting", orZero: true) ?? waiting
    }

    private static func positiveIfSet(_ duration: Duration?, _ name: String, orZero: Bool = false) throws(RedlockError) -> Nanoseconds? {
        try duration.map { duration throws(RedlockError) in try positive(duration, name, orZero: orZero) }
    }

    private static func schedule(_ retry: RedlockConfiguration.Retry, _ name: String) throws(RedlockError) -> RetrySchedule {
        try require(retry.base <= retry.cap, "\(name).base (\(retry.base)) is longer than \(name).cap (\(retry.cap))")
        return RetrySchedule(base: try positive(retry.base, "\(name).base"), cap: try positive(retry.cap, "\(name).cap"))
    }

    private static func positive(_ duration: Duration, _ name: String, orZero: Bool = false) throws(RedlockError) -> Nanoseconds {
        try require(
            duration > .zero || orZero && duration == .zero,
            "\(name) is \(duration); it must be \(orZero ? "zero or more" : "more than zero")")
        return max(Nanoseconds(duration), orZero ? .zero : Nanoseconds(1))
    }

    private static func require(_ condition: Bool, _ message: @autoclosure () -> String) throws(RedlockError) {
        guard condition else { throw invalid(message()) }
    }

    private static func invalid(_ message: String) -> RedlockError { RedlockError(.invalidConfiguration, message) }
}

/// What clients and the `redlock` command make of the same settings.
extension RedlockConfiguration {
    package var drift: DriftBound { DriftBound(factor: driftFactor) }
    package var fences: FencingParameters { FencingParameters(quarantine: longestLock) }

    /// Q: every lease that was granted before this time is over.
    package var longestLock: Nanoseconds { Nanoseconds(maxTTL) + drift.drift(over: Nanoseconds(maxTTL)) }

    /// Votes count only if a node has been up for this long; nil counts every vote.
    package var quarantine: Nanoseconds? { quarantinesRestartedNodes ? longestLock : nil }

    /// How far the clocks of two nodes may be apart (A5). Also nodes that save every write forget counters that are not used.
    package var clockTolerance: Nanoseconds { quarantinesRestartedNodes ? fences.clockTolerance : fences.timeToLive - fences.hintClamp * 2 }

    /// How a client greets a node.
    package var handshakeKind: NodeClientOptions.HandshakeKind { usesScripts ? .full : .withoutScripts(prefix: keyPrefix) }

    /// What all clients of the same locks must share.
    package func terms(of nodes: [NodeEndpoint]) -> SharedSettings {
        SharedSettings(
            maxTTL: Nanoseconds(maxTTL), drift: drift, nodes: nodes, prefix: keyPrefix, quarantines: quarantinesRestartedNodes)
    }
}
