import RedlockCore
import RedlockNode

/// Validates the arguments of each call against the configuration.
extension ValidatedConfiguration {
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
        if request.mode == .shared { try requireScripts(for: "shared mode", otherwise: "acquire the lock exclusively") }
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
            "atLeast is \(atLeast), but a lock in shared mode stays held for at most maxTTL, \(maxTTL); use a shorter time, or an exclusive lock"
        )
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
}
