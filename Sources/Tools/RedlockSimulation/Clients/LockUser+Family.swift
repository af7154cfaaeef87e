import Redlock
import RedlockCore
import RedlockHistory

/// The workloads for shared locks, several locks, leadership and permits.
extension LockUser {
    func useFamily() async {
        switch draw({ $0.below(9) }) {
        case 0...2: await share(resource, waiting: patience) { await work(under: $0, until: end(after: $1)) }
        case 3: await downgrade()
        case 4, 5: await several(waiting: patience, for: span / 2)
        case 6: await keep()
        case 7: await lead()
        default: await permit(of: "permit", permits: 2, ttl: ttl, waiting: patience) { span }
        }
    }

    /// Reads while others may read, too.
    func share(_ resource: String, waiting: Duration, reading: @escaping @Sendable (Holding, Int64) async -> Void) async {
        let span = span
        await withLock(resource, .shared, waiting: waiting) { holding in
            note(.keepsItself, holding.id)
            note(.entered, holding.id)
            await reading(holding, span)
        }
    }

    /// Changes something alone, and then only reads it.
    private func downgrade() async {
        await withLock(resource) { holding in
            note(.entered, holding.id)
            await work(under: holding, until: end(after: span / 4))
            guard holding.lease.isValid else { return }
            note(.shares, holding.id)
            try? await holding.lease.downgrade()
            await work(under: holding, until: end(after: span))
        }
    }

    /// Two resources at once, named in any order.
    func several(waiting: Duration, for span: Int64) async {
        let resources = [Self.resource(0), Self.resource(1)]
        let first = call(for: resources[0], waiting: waiting)
        let ids = [first, ask(for: resources[1], asPartOf: first)]
        do {
            let names = chance(8) ? resources : resources.reversed()
            try await CallOutcome.record(for: self) { outcome in
                try await redlock?.withLock(names, ttl: ttl, waiting: waiting) { lease in
                    let holdings = zip(resources, ids).map { outcome.begin(lease, $1, on: $0) }
                    defer { for holding in holdings { holding.end() } }
                    for holding in holdings { await work(under: holding, until: end(after: span)) }
                }
            }
        } catch let error as RedlockError where error.code != .lost {
            for id in ids { refuse(id, because: error) }
        } catch {}
    }

    /// Campaigns for leadership until its task is cancelled at a random moment.
    private func lead() async {
        let (resource, ttl) = (resource, ttl)
        // The requests of a candidate are hidden in the library.
        let candidacy = ask(for: resource)
        defer { note(.unknown, candidacy) }
        let leader = Task {
            try? await redlock?.lead(resource, ttl: ttl) { term in
                let id = ask(for: resource)
                let holding = begin(term.lease, id)
                defer { holding.end() }
                note(.keepsItself, id)
                note(.entered, id)
                await work(under: holding, until: end(after: span))
            }
        }
        after(min(draw { $0.between(0, options.maxTTL * 2) }, max(workEnds - now, 0))) { leader.cancel() }
        await leader.value
    }

    /// Asks for several permits of one semaphore at the same moment. Each free permit must go to one of the calls.
    package func permitsAtOnce() async {
        let waiting = draw { $0.pick([nil, Duration.zero, .nanoseconds(options.maxTTL / 2)]) }
        await withTaskGroup { group in
            for _ in 0..<draw({ $0.pick([2, 4, 8]) }) {
                group.addTask { await permit(of: "pool", permits: 4, ttl: ttl, waiting: waiting) { options.maxTTL / 16 } }
            }
        }
    }

    /// Works under one permit of a semaphore.
    ///
    /// - Parameters:
    ///   - waiting: nil for a call that only tries.
    ///   - isInOrder: whether the call's place among the others is judged.
    func permit(
        of name: String, permits: Int, ttl: Duration, waiting: Duration?, isInOrder: Bool = false, for span: @escaping @Sendable () -> Int64
    ) async {
        guard let semaphore = redlock?.semaphore(name, permits: permits) else { return }
        let id = call(for: name, waiting: waiting, permits: permits)
        // Calls that begin within 50 ms may share a turn.
        if isInOrder, let orderTolerance { note(.waits(orderedWithin: orderTolerance + .milliseconds(50)), id) }
        do {
            try await CallOutcome.record(for: self) { outcome in
                let body: @Sendable (RedlockSemaphore.Permit) async -> Void = { permit in
                    let holding = outcome.begin(permit.lease, ask(for: "\(name)#\(permit.slot)", asPartOf: id))
                    defer { holding.end() }
                    await work(under: holding, until: end(after: span()))
                }
                if let waiting {
                    try await semaphore.withPermit(ttl: ttl, waiting: waiting, body)
                } else if try await semaphore.withPermitIfAvailable(ttl: ttl, body) == nil {
                    note(.refused("contended"), id)
                }
            }
        } catch let error as RedlockError where error.code != .lost {
            refuse(id, because: error)
        } catch {}
    }
}
