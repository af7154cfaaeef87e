import CommandOutput
import RedisServers
import Redlock

/// The scenarios that implement each `BaselineFault`.
extension Stage {
    private struct Died: Error {}

    /// A client dies between the two steps of its recipe. Its connection closes, but what it stored remains.
    func letClientDie() async throws -> Observation {
        try await retryWithLongerTTL("a client died with a lock that was still there") { key, ttl in
            guard try await clientDies(key, ttl), try await isLocked(key) else { return nil }
            let office = TicketOffice(tickets: 1)
            let next = try await client()
            var nextGotIn = false
            var neverExpires = false
            try await wait(for: "the lock of a dead client") {
                // Use the same TTL, because a client that repairs a missing TTL sets its own.
                if let hold = try await answer({ try await next.acquire(key, ttl, .zero) }) {
                    nextGotIn = true
                    try office.sellOne(to: hold)
                } else {
                    neverExpires = try await isLockedForever(key)
                }
                return nextGotIn || neverExpires
            }
            var seen = office.seen
            seen.nextGotIn = nextGotIn
            seen.neverExpires = neverExpires
            return seen
        }
    }

    /// Lets a client die between the two steps of its recipe. Returns false if the client never got there, because its
    /// release found that the lock had already expired.
    private func clientDies(_ key: String, _ ttl: Duration) async throws -> Bool {
        let client = try await client(Conduct { throw Died() })
        // Kept until the client is closed. A `Lease` that is dropped releases itself, which a dead process does not do.
        var hold: Hold?
        defer { withExtendedLifetime(hold) {} }
        do {
            hold = try await client.acquire(key, ttl, Self.stepTimeout)
            try await hold?.release()
            return false
        } catch is Died {
            await client.close()
            return true
        }
    }

    /// Lets the TTL end while the holder still works, and also between the steps of its release if it has two.
    func letWorkOutliveTTL() async throws -> [Observation] {
        if recipe.isRedlock {
            // A lease that extends itself is kept while its process runs. A frozen process cannot extend it.
            let kept = try await observe("the lease was renewed", from: .milliseconds(450)) { !$0.nextGotInEarly }
            return try await kept + observe("a stale write was rejected", isFrozen: true) { $0.staleWrites > 0 }
        }
        let working = try await observe("the ttl ended under the work") { $0.nextGotInEarly }
        guard recipe.releasesInTwoSteps else { return working }
        return try await working + observe("the ttl ended within the release", caught: .releasing) { $0.nextGotInEarly }
    }

    /// Repeats the two-client scenario until an observation reaches the goal or has a verdict other than `held`, and
    /// returns all observations so far.
    private func observe(
        _ goal: String, caught moment: Moment = .working, from start: Duration = .milliseconds(200), isFrozen: Bool = false,
        until isReached: (Observation) -> Bool
    ) async throws -> [Observation] {
        var seen: [Observation] = []
        return try await retryWithLongerTTL(goal, from: start) { key, ttl in
            let handover = try await handOver(key, ttl: ttl, caught: moment, isFrozen: isFrozen) {
                // Wait for the lock to expire. Give up after three TTLs, because the holder may be extending it.
                _ = try await eventually(within: ttl * 3) { try await !self.isLocked(key) }
            }
            if let handover { seen.append(handover) }
            return seen.contains { isReached($0) || $0.verdict != .held } ? seen : nil
        }
    }

    /// Repeats `attempt` with a new key and twice the TTL until it returns a value. A slow machine can disturb the
    /// order of events that a scenario needs.
    private func retryWithLongerTTL<Value>(
        _ goal: String, from start: Duration = .milliseconds(200), _ attempt: (_ key: String, _ ttl: Duration) async throws -> Value?
    ) async throws -> Value {
        for number in 0..<6 {
            if let value = try await attempt("\(goal) \(number)", start * (1 << number)) { return value }
        }
        throw ToolFailure("in six runs it was not seen that \(goal)")
    }

    /// Lets fifty buyers compete for ten tickets at the same moment.
    func sellTickets() async throws -> Observation {
        let office = TicketOffice(tickets: 10)
        // All connect before anybody buys, so that they come at once.
        let buyers = try await concurrently(Array(0..<50)) { _ in try await self.client() }
        try await concurrently(buyers) { buyer in while try await !self.isServed(buyer, office) {} }
        var seen = office.seen
        seen.nextGotIn = true
        return seen
    }

    /// Lets a buyer try to buy under the lock. Returns true if the buyer got a ticket or found none left, and false if
    /// it lost its lock.
    private func isServed(_ buyer: RecipeClient, _ office: TicketOffice) async throws -> Bool {
        guard let hold = try await buyer.acquire("tickets", Self.longTTL, Self.stepTimeout * 2) else {
            throw ToolFailure("a buyer waited \(Self.stepTimeout * 2) for the lock")
        }
        var isServed = false
        do {
            let stock = try office.stock(for: hold)
            // Simulate a slow payment between the read and the write.
            if stock > 0 { try await Task.sleep(for: .milliseconds(5)) }
            isServed = try stock == 0 || office.sell(leaving: stock - 1, for: hold)
        } catch is StaleFencingToken {}
        try await hold.release()
        return isServed
    }

    /// The first server dies while a client holds the lock. A replica has copied the lock, and takes over.
    func letServerDie() async throws -> Observation? {
        try await handOver {
            guard let replica = self.replica else {
                await self.kill(1)
                return
            }
            try await self.wait(for: "the replica to get the lock") { try await replica.cli("EXISTS", "tickets") == "1" }
            try await self.failOver()
        }
    }

    /// The first server dies before its replica has copied the lock, and the replica takes over.
    func letServerFailOver() async throws -> Observation? {
        try await cutReplication()
        return try await handOver { try await self.failOver() }
    }
}
