package import RedlockCore
package import RedlockNode

/// A `RedlockConfiguration` that has passed validation, converted to the types and units of `RedlockCore`. It also
/// validates the arguments of each call. Every failure is an `invalidConfiguration` error that names the remedy.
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
            "driftFactor is \(settings.driftFactor); write a fraction between 0 and 0.5, 0.01 for 1 %")
        drift = settings.drift

        maxTTL = Nanoseconds(settings.maxTTL)
        try Self.require(
            maxTTL >= Self.minTTL && maxTTL <= .seconds(24 * 3600), "maxTTL is \(settings.maxTTL); it must be 10 ms to 24 h")

        waiting = try Self.positive(settings.waiting, "waiting", orZero: true)
        waitingForNodes = try Self.positiveIfSet(settings.waitingForNodes, "waitingForNodes", orZero: true)
        attemptTimeout = try Self.positive(settings.attemptTimeout, "attemptTimeout")
        retry = try Self.retrySchedule(settings.backoff, "retry")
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
        client.stallTimeout = try positive(connection.longestSilence, "connection.stallTimeout")
        client.reconnect = try retrySchedule(connection.reconnect, "connection.reconnect")
        try require(
            (1...1_000_000).contains(connection.requestLimit),
            "connection.inFlightLimit is \(connection.requestLimit); it must be 1 to 1,000,000")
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
        client.keyPrefix = settings.keyPrefix
        client.isOnlyNode = nodeCount == 1
        return client
    }

    /// Validates a request, and derives the parameters of its `LeaseMachine`.
    ///
    /// - Parameter giveUpAt: The end of the wait for a holder. If it is nil or not after `startedAt`, the request does
    ///   not wait. Its attempt is then repeated only within one attempt timeout, and only if connections broke or
    ///   nobody got the lock.
    func leaseParameters(
        _ request: LockRequest, startedAt: Instant, giveUpAt: Instant?
    ) throws(RedlockError) -> LeaseParameters {
        let options = request.options
        let ttl = max(try self.ttl(request.ttl), try ttlCovering(options.atLeast, in: request.mode))
        let safetyMargin = try safetyMargin(options.safetyMargin, ttl: ttl)
        let maximumHold = try Self.positiveIfSet(options.maximumHold, "maximumHold")
        // Holders of a shared lock write nothing that a fencing token would protect.
        let fencing = request.mode == .exclusive && (options.fencing ?? settings.fencing)
        if fencing { try requireScripts(for: "a fencing token", otherwise: "set fencing to false") }
        if request.mode == .shared { try requireScripts(for: "a shared lock", otherwise: "take the lock alone") }
        let timeout = min(attemptTimeout, ttl / 2)
        let endOfWait = giveUpAt.flatMap { $0 > startedAt ? $0 : nil }

        var parameters = LeaseParameters(quorum: quorum, ttl: ttl, attemptTimeout: timeout)
        parameters.drift = drift
        parameters.retry = retry
        parameters.safetyMargin = safetyMargin
        parameters.budget = try budget(of: request, from: startedAt, until: endOfWait ?? startedAt + timeout)
        parameters.waits = endOfWait != nil
        parameters.queues = endOfWait != nil && settings.usesScripts
        if let endOfWait {
            // Overtime comes out of the time that the caller has left for its body.
            let wholeWait = endOfWait - (request.call?.startedAt ?? startedAt) - (parameters.budget?.overtime ?? .zero)
            parameters.overtimeLimit = wholeWait / 20
        }
        parameters.restores = settings.usesScripts
        parameters.fencing = fencing
        if options.extendsItself { parameters.autoExtension = AutoExtension(maximumHold: request.isProvisional ? nil : maximumHold) }
        return parameters
    }

    /// The budget of a request: its own, or a loan from the call of which it is a part.
    private func budget(of request: LockRequest, from start: Instant, until end: Instant) throws(RedlockError) -> CallBudget {
        if let call = request.call { return call.budget.lend(waiting: end - start, at: start) }
        return CallBudget(giveUpAt: end, waitingForNodes: try waitingForNodes(request.options.waitingForNodes))
    }

    /// Validates a lease's safety margin, which defaults to a tenth of its ttl.
    private func safetyMargin(_ duration: Duration?, ttl: Nanoseconds) throws(RedlockError) -> Nanoseconds {
        let validity = drift.validity(of: ttl)
        let margin = try Self.positiveIfSet(duration, "safetyMargin", orZero: true) ?? ttl / 10
        try Self.require(
            margin < validity,
            "safetyMargin is \(margin), but the lease is valid for only \(validity); use a smaller margin or a longer ttl")
        return margin
    }

    /// Throws if `feature` cannot be used because `usesScripts` is off. The error suggests `remedy`.
    func requireScripts(for feature: String, otherwise remedy: String) throws(RedlockError) {
        try Self.require(
            settings.usesScripts, "\(feature) needs scripts, but usesScripts is false; \(remedy), or let the client use scripts")
    }

    /// Validates the ttl of an extension of a lease that was acquired with the `original` ttl.
    ///
    /// Without scripts, a node applies each ttl as it arrives, so a delayed request with a shorter ttl would shorten
    /// the lease. Every extension therefore uses the original ttl.
    func ttl(_ duration: Duration, extending original: Nanoseconds) throws(RedlockError) -> Nanoseconds {
        let requested = try ttl(duration)
        if requested > original {
            try requireScripts(for: "a longer ttl than the lease began with", otherwise: "begin with the longest ttl")
        }
        return settings.usesScripts ? requested : original
    }

    /// Validates `atLeast`, and returns the shortest ttl that keeps a lock taken that long despite clock drift, even if
    /// this process dies. Capped at `maxTTL`.
    private func ttlCovering(_ atLeast: Duration?, in mode: LockMode) throws(RedlockError) -> Nanoseconds {
        guard let atLeast else { return .zero }
        let span = try Self.positive(atLeast, "atLeast", orZero: true)
        try Self.require(
            span <= Cooldown.longest, "atLeast is \(atLeast); it can be at most \(TimeText.span(Cooldown.longest))")
        try Self.require(
            span <= maxTTL || mode == .exclusive,
            "atLeast is \(atLeast), but a shared lock stays taken for at most maxTTL, \(maxTTL); use a shorter time, or an exclusive lock")
        return min(.milliseconds((span + drift.drift(over: span)).wholeMilliseconds + 1), maxTTL)
    }

    /// Validates a ttl, and rounds it down to whole milliseconds, the unit of the nodes.
    func ttl(_ duration: Duration) throws(RedlockError) -> Nanoseconds {
        let ttl = Nanoseconds.milliseconds(Nanoseconds(duration).wholeMilliseconds)
        try Self.require(
            ttl >= Self.minTTL, "the ttl is \(duration); it must be 10 ms or more, because clock drift and a round trip are subtracted")
        try Self.require(
            ttl <= maxTTL,
            "the ttl is \(duration), but maxTTL is \(maxTTL); use a shorter ttl and extend the lease, "
                + "or raise maxTTL, \(SharedSettings.inAllClients)")
        try Self.require(
            drift.validity(of: ttl) > .zero,
            "the ttl is \(duration), but clock drift may use up \(drift.allowance(for: ttl)) of it; use a longer ttl")
        return ttl
    }

    /// Validates the name of a resource, and returns its key on the nodes, with the prefix.
    func key(_ resource: String) throws(RedlockError) -> LockKey {
        try Self.require(!resource.isEmpty, "the name of the resource is empty")
        let key = LockKey(settings.keyPrefix.isEmpty ? resource : settings.keyPrefix + resource)
        try Self.require(!key.isReserved, LockKey.reservedNameMessage)
        try Self.require(
            key.name.utf8.count <= LockKey.byteLimit,
            "the resource's key has \(key.name.utf8.count) bytes; at most \(LockKey.byteLimit) are allowed; use a hash of the name")
        return key
    }

    /// Validates a call's `waiting`. Returns the client's setting if the call has none.
    func waiting(_ duration: Duration?) throws(RedlockError) -> Nanoseconds {
        try Self.positiveIfSet(duration, "waiting", orZero: true) ?? waiting
    }

    /// Validates a call's limit for outages, which defaults to the client's.
    func waitingForNodes(_ duration: Duration?) throws(RedlockError) -> Nanoseconds? {
        try Self.positiveIfSet(duration, "waitingForNodes", orZero: true) ?? waitingForNodes
    }

    private static func positiveIfSet(_ duration: Duration?, _ name: String, orZero: Bool = false) throws(RedlockError) -> Nanoseconds? {
        try duration.map { duration throws(RedlockError) in try positive(duration, name, orZero: orZero) }
    }

    private static func retrySchedule(_ retry: RedlockConfiguration.Retry, _ name: String) throws(RedlockError) -> RetrySchedule {
        try require(retry.base <= retry.cap, "\(name).base (\(retry.base)) is longer than \(name).cap (\(retry.cap))")
        return RetrySchedule(base: try positive(retry.base, "\(name).base"), cap: try positive(retry.cap, "\(name).cap"))
    }

    /// Validates that the setting called `name` is positive, or zero if `orZero` allows it, and converts it to
    /// nanoseconds.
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
            quarantines: quarantinesRestartedNodes && !nodes.contains(where: \.isThrowaway))
    }
}
