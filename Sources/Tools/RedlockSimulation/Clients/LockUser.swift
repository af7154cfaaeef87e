package import Redlock
package import RedlockCore
package import RedlockHistory

/// A client that uses locks in every way through the public API, and writes down what it sees.
///
/// The workload is the same in virtual time and in real processes. The requirements are what differs between them. All
/// times are in nanoseconds.
package protocol LockUser: Sendable {
    /// The client; nil once its process has ended.
    var redlock: Redlock? { get }
    /// The number of the client's process.
    var index: Int { get }
    /// The durations and chances of the workload.
    var options: SimulationOptions { get }
    var hasFencing: Bool { get }

    /// The clock of the history.
    var now: Int64 { get }
    /// When all work must have ended.
    var workEnds: Int64 { get }
    /// Whether the hostile phase is over, so that holders must release their locks promptly.
    var isCalm: Bool { get }
    var isShutDown: Bool { get }
    /// Sleeps for `span`, even in a cancelled task.
    func sleep(_ span: Int64) async
    func after(_ span: Int64, _ body: @escaping @Sendable () -> Void)

    func draw<Value: Sendable>(_ choose: (inout PRNG) -> Value) -> Value
    /// The ttl of the next lock, and how long the work under it takes.
    var ttl: Duration { get }
    var span: Int64 { get }
    /// The delay before each read or write of the protected storage.
    var thinking: Int64 { get }

    /// A number that no other lease has.
    func newLease() -> Int
    func note(_ what: Operation.What, _ lease: Int, at time: Int64)
    /// How far apart two requests must be for the wait queue to serve them in order; nil if no order is promised.
    var orderTolerance: Nanoseconds? { get }

    /// Begins to call `Holding.look` repeatedly, so that extensions are recorded.
    func watch(_ holding: Holding)
    /// Stops watching a holding, and returns the operation that records its end.
    func unwatch(_ holding: Holding) -> Operation.What
    /// When the lease ends, or `old` if that has not changed.
    func validUntil(_ lease: Lease, unless old: Int64?) -> Int64
    /// Extends a lease explicitly, and returns whether its new validity is as long as requested.
    func extend(_ lease: Lease) async throws(RedlockError) -> Bool

    /// Reads the protected storage; nil if it rejects the fencing token.
    func read(_ holding: Holding) async throws -> UInt64?
    /// Writes the protected storage; false if it rejects the fencing token.
    func write(_ value: UInt64, _ holding: Holding) async throws -> Bool

    /// Does a short job that must not run again for a while. How long the lock stays taken is read off the surroundings' clock.
    func keep() async
}

extension LockUser {
    /// Uses a lock once.
    package func cycle() async {
        let dice = draw { $0.below(16) }
        if chance(options.cancels) { return await cancelled() }
        if options.usesFamily, chance(8) { return await useFamily() }
        switch dice {
        case 0...6: await hold(resource, waiting: patience, for: span, extending: chance(options.extendsItself))
        case 7...11: await scoped()
        case 12, 13: await nested()
        case 14: await burst()
        default: await hold(resource, waiting: nil, for: span)
        }
    }

    /// Acquires, works and releases. Sometimes it extends by hand, or does not release.
    package func hold(_ resource: String, waiting: Duration?, for span: Int64, extending: Bool = false) async {
        let id = call(for: resource, waiting: waiting)
        if waiting != nil { wait(id) }
        do {
            var lease: Lease?
            let options: LeaseOptions = extending ? .extending : .manual
            if let waiting {
                lease = try await redlock?.acquire(resource, ttl: ttl, waiting: waiting, options: options)
            } else {
                lease = try await redlock?.tryAcquire(resource, ttl: ttl, options: options)
            }
            guard let lease else { return note(.refused("contended"), id) }
            let holding = begin(lease, id)
            if extending { note(.keepsItself, id) }
            await work(under: holding, until: end(after: span))
            if chance(self.options.overstays), !isCalm, !extending { await sleep(holding.validUntil - now) }
            holding.end()
            await lease.release()
            holding.noteLossAtRelease()
        } catch {
            refuse(id, because: error)
        }
    }

    /// Acquires, works and releases with `withLock`. The body stops only when it is notified, and then returns without an error.
    private func scoped() async {
        await withLock(resource, isInWaitQueue: true) { holding in
            note(.keepsItself, holding.id)
            note(.entered, holding.id)
            await work(under: holding, until: end(after: span))
        }
    }

    /// `withLock` inside `withLock`. Sometimes the outer body has released the lock before.
    private func nested() async {
        let resource = resource
        await withLock(resource) { holding in
            note(.keepsItself, holding.id)
            note(.entered, holding.id)
            if draw({ $0.chance(1, in: 3) }) {
                holding.end()
                await holding.lease.release()
            }
            await sleep(draw { $0.between(0, options.maxTTL / 4) })
            // Sometimes the name only looks the same, so it is another lock.
            let name = chance(4) ? resource.replacing("\u{E9}", with: "e\u{301}") : resource
            // The inner call takes a lock of its own if the outer one is over.
            let innerCall = ask(for: resource)
            defer { note(.unknown, innerCall) }
            try await redlock?.withLock(name, ttl: ttl, waiting: .zero, options: .reentrant) { inner in
                guard inner === holding.lease else { return }
                note(.entered, name.utf8.elementsEqual(resource.utf8) ? holding.id : 0)
                await work(under: holding, until: end(after: span / 2))
            }
        }
    }

    /// Asks for a lock, runs `body` under it, and records what came of it.
    ///
    /// - Parameter waiting: nil for any time.
    package func withLock(
        _ resource: String, _ mode: LockMode = .exclusive, waiting: Duration? = nil, isInWaitQueue: Bool = false,
        options: LeaseOptions = .extending, _ body: @escaping @Sendable (Holding) async throws -> Void
    ) async {
        let ttl = ttl
        let waiting = waiting ?? patience
        let id = call(for: resource, waiting: waiting, isShared: mode == .shared)
        if isInWaitQueue { wait(id) }
        do {
            try await CallOutcome.record(for: self) { outcome in
                try await redlock?.withLock(resource, mode, ttl: ttl, waiting: waiting, options: options) { lease in
                    let holding = outcome.begin(lease, id)
                    defer { holding.end() }
                    try await body(holding)
                }
            }
        } catch let error as RedlockError where ![.lost, .nested].contains(error.code) {
            refuse(id, because: error)
        } catch {}
    }

    /// Requests more locks at once than a node has capacity for, under different names. All must be granted if nothing
    /// fails.
    private func burst() async {
        await withTaskGroup { group in
            for number in 0..<draw({ $0.pick([3, 10, 40]) }) {
                group.addTask {
                    let resource = "own/\(index)/\(number)"
                    let id = call(for: resource, waiting: nil)
                    do {
                        guard let lease = try await redlock?.tryAcquire(resource, ttl: ttl, options: .manual) else {
                            return note(.refused("contended"), id)
                        }
                        begin(lease, id).end()
                        await lease.release()
                    } catch let error as RedlockError {
                        note(.refused(error.cause == .tie ? "tied" : "\(error.code)"), id)
                    } catch {}
                }
            }
        }
    }

    /// Uses a lock in a task that is cancelled at a random moment.
    private func cancelled() async {
        let task = Task { chance(8) ? await scoped() : await hold(resource, waiting: patience, for: span) }
        after(draw { $0.between(0, options.maxTTL) }) { task.cancel() }
        await task.value
    }

    // MARK: Work under a lock

    package func work(under holding: Holding, until end: Int64) async {
        let byHand = chance(options.extendsByHand)
        let ignoresStop = chance(options.ignoresStop)
        await change(under: holding)
        while now < end, !Task.isCancelled || ignoresStop, holding.isRunning, !isShutDown || ignoresStop {
            await sleep(min(end - now, byHand ? draw { $0.between(options.maxTTL / 16, options.maxTTL) } : options.maxTTL / 8))
            guard byHand, now < end else { continue }
            do {
                if try await !extend(holding.lease) { note(.extensionFailed("too short"), holding.id) }
            } catch {
                note(.extensionFailed("\(error.code)"), holding.id)
            }
        }
        await change(under: holding)
    }

    /// Reads and writes the protected storage with the fencing token, without checking the lease again.
    private func change(under holding: Holding) async {
        guard holding.lease.mode == .exclusive, holding.resource.hasPrefix("é"), !holding.hasEnded else { return }
        guard holding.lease.fencingToken > 0 else {
            // Without a token although there must be one, it is turned away always.
            if hasFencing { note(.turnedAway, holding.id) }
            return
        }
        do {
            await sleep(thinking)
            guard let value = try await read(holding) else { return note(.turnedAway, holding.id) }
            note(.read(value: value), holding.id)
            await sleep(thinking)
            let new = holding.nextValue()
            note(.writes(value: new), holding.id)
            note(try await write(new, holding) ? .wrote : .turnedAway, holding.id)
        } catch {
            // Whether the value was written is unknown until somebody reads it.
        }
    }

    // MARK: Choices

    /// Returns true in `count` of 16 cases.
    func chance(_ count: Int) -> Bool { draw { $0.chance(count, in: 16) } }

    package static func resource(_ number: Int) -> String { "\u{E9}\(number)" }

    package var resource: String { Self.resource(draw { $0.below(options.resources) }) }
    var patience: Duration { .nanoseconds(draw { $0.between(0, options.maxTTL * 3) }) }

    func end(after span: Int64) -> Int64 { min(now + span, workEnds) }

    // MARK: Writing down

    package func note(_ what: Operation.What, _ lease: Int) { note(what, lease, at: now) }

    func ask(for resource: String) -> Int {
        let id = newLease()
        note(.acquire(resource: resource), id)
        return id
    }

    /// Records a call with its limits, so that its answer and its duration are judged.
    ///
    /// - Parameter waiting: nil for a call that only tries.
    func call(for resource: String, waiting: Duration?, permits: Int? = nil, isShared: Bool = false) -> Int {
        let id = ask(for: resource)
        let usesScripts = options.usesScripts(inProcess: index)
        note(.limits(waiting: waiting.map { Nanoseconds($0) }, permits: permits, isShared: isShared, usesScripts: usesScripts), id)
        return id
    }

    /// Records a lock that belongs to `call`.
    func ask(for resource: String, asPartOf call: Int) -> Int {
        let id = ask(for: resource)
        note(.partOf(lease: call), id)
        return id
    }

    /// Records that a request enters the wait queue if it is refused, in runs that promise an order.
    private func wait(_ id: Int) {
        if let orderTolerance { note(.waits(orderedWithin: orderTolerance), id) }
    }

    /// Records a refusal. It is `busy`, and no node's fault, if requests of the same client took up the whole waiting
    /// time. Nor is `tied` an outage.
    func refuse(_ id: Int, because error: RedlockError) {
        switch error.cause {
        case .overload: note(.refused("busy"), id)
        case .tie: note(.refused("tied"), id)
        default: note(.refused("\(error.code)"), id)
        }
    }

    package func begin(_ lease: Lease, _ id: Int, on resource: String? = nil) -> Holding {
        Holding(lease, on: resource ?? lease.resource, id: id, of: self)
    }
}
