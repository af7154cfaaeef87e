import CommandOutput
import Synchronization

/// The two-client scenario behind most baseline faults: one client holds the lock, a fault occurs, a second client
/// tries to acquire, and then the first client finishes its work and releases.
extension Stage {
    /// The point at which the first client is interrupted: during its work, or between the two steps of its release.
    enum Moment { case working, releasing }

    private typealias Second = (client: RecipeClient?, hold: Hold?, isUnanswered: Bool)

    /// Runs the two-client scenario once. The fault is called inline where the first client is interrupted, so the
    /// order of events does not depend on the machine's speed.
    ///
    /// - Parameters:
    ///   - ttl: the TTL of the first client's lock. The second client uses `longTTL`.
    ///   - isFrozen: whether the first client acts as if frozen, and so does not extend its lock.
    /// - Returns: the observation, or nil if the lock expired before the first client reached its second release step.
    func handOver(
        _ key: String = "tickets", ttl: Duration = longTTL, caught moment: Moment = .working, isFrozen: Bool = false,
        _ fault: @escaping @Sendable () async throws -> Void
    ) async throws -> Observation? {
        let office = TicketOffice(tickets: 1)
        let found = Mutex<Second?>(nil)
        let interruption: @Sendable () async throws -> Void = {
            try await fault()
            let second = try await self.second(key, office)
            found.withLock { $0 = second }
        }
        var conduct = Conduct(isFrozen: isFrozen)
        if moment == .releasing { conduct.betweenSteps = interruption }
        let first = try await client(conduct)
        guard let hold = try await first.acquire(key, ttl, Self.stepTimeout) else {
            throw ToolFailure("nobody had the lock, and it was not given")
        }
        let stock = try office.stock(for: hold)
        if moment == .working { try await interruption() }
        try office.sell(leaving: stock - 1, for: hold)
        let isReleased = try await isReleased(hold)
        guard let second = found.withLock({ $0 }) else { return nil }

        var last = second.hold
        if last == nil, isReleased, let client = second.client {
            last = try await answer { try await client.acquire(key, Self.longTTL, Self.stepTimeout) }
            if let last { try office.sellOne(to: last) }
        }
        var seen = office.seen
        seen.unreachable = second.isUnanswered || !isReleased
        seen.nextGotIn = last != nil
        seen.nextGotInEarly = second.hold != nil
        // A lease that expired by itself does not count as deleted by the first client.
        if let hold = second.hold, try await !isLocked(key), hold.isValid() { seen.nextLostItsLock = true }
        return seen
    }

    /// Lets a second client try to acquire the lock, and sell a ticket if it succeeds. The client makes several
    /// attempts, because votes can arrive late or in any order.
    private func second(_ key: String, _ office: TicketOffice) async throws -> Second {
        var second: Second = (nil, nil, false)
        do {
            let client = try await client()
            second.client = client
            for _ in 0..<10 where second.hold == nil {
                do {
                    second.hold = try await client.acquire(key, Self.longTTL, .zero)
                    second.isUnanswered = false
                } catch  where error.meansNoAnswer { second.isUnanswered = true }
                if second.hold == nil { try await Task.sleep(for: .milliseconds(5)) }
            }
        } catch  where error.meansNoAnswer { second.isUnanswered = true }
        if let hold = second.hold { try office.sellOne(to: hold) }
        return second
    }

    /// Releases the lock, and returns whether a server answered. Retries, so that a broken connection can be reopened.
    private func isReleased(_ hold: Hold) async throws -> Bool {
        for _ in 0..<3 where try await answer({ try await hold.release() }) != nil { return true }
        return false
    }

    /// Runs a request and returns its result, or nil if too few servers answered.
    func answer<Value>(_ ask: () async throws -> Value?) async throws -> Value? {
        do { return try await ask() } catch  where error.meansNoAnswer { return nil }
    }
}
