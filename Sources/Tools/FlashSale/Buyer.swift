import Redlock
import Synchronization

/// A customer who wants one ticket.
///
/// A purchase is a read-modify-write of the stock, with a pause for the payment. If two purchases overlap, one ticket
/// is sold twice. The lock prevents that.
final class Buyer: Sendable {
    /// The shop's own Redis server, separate from the lock's nodes.
    private let shop: RedisFencingGuard
    private let isServed = Atomic(false)

    init(at shop: RedisFencingGuard) { self.shop = shop }

    /// Buys while holding the lock "tickets", so only one buyer in all processes does it at a time.
    ///
    /// The lease extends itself while the closure runs. If the lease is lost, the closure's task is cancelled and `withLock`
    /// throws. If a write is still on its way, the shop rejects it, because the next holder has a larger fencing token.
    func buy(with redlock: Redlock) async throws {
        try await redlock.withLock("tickets", ttl: Sale.ttl) { lease in try await self.buy(fencingToken: lease.fencingToken) }
    }

    /// Buys without mutual exclusion. All buyers use the same fencing token, so the shop rejects none of their writes.
    func buyWithoutLock() async throws { try await buy(fencingToken: 1) }

    private func buy(fencingToken: UInt64) async throws {
        let stock = try await shop.get("stock", fencingToken: fencingToken).flatMap { Int($0) } ?? 0
        guard stock > 0 else {
            report(.turnedAway)
            return
        }
        // Simulates the payment. The shop collects it only for a sold ticket, so a rejected write costs the buyer
        // nothing.
        try await Task.sleep(for: .milliseconds(.random(in: 200...300)))
        try await shop.set("stock", to: "\(stock - 1)", fencingToken: fencingToken)
        report(.sold)
    }

    /// Reports a failure, unless the buyer was served: `withLock` also throws if the lease is lost after the last
    /// write.
    func fail(_ reason: String) {
        if !isServed.load(ordering: .relaxed) { report(.failed, " in \(reason)") }
    }

    private func report(_ outcome: Sale.Outcome, _ detail: String = "") {
        isServed.store(true, ordering: .relaxed)
        outcome.report(detail)
    }
}
