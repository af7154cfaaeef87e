import Redlock
import Synchronization

/// The resource that the baseline's locks protect: a stock of tickets that a buyer reads and later writes back, reduced
/// by one. If two buyers overlap, a ticket is sold twice.
final class TicketOffice: Sendable {
    private let books: Mutex<(stock: Int, seen: Observation)>
    private let fence = FencingGuard()

    init(tickets: Int) { books = Mutex((tickets, Observation(tickets: tickets))) }

    /// The number of tickets sold and of stale writes rejected so far.
    var seen: Observation { books.withLock(\.seen) }

    /// The number of tickets left. With fencing tokens, no earlier holder can sell after this read.
    func stock(for hold: Hold) throws -> Int {
        try fenced(hold) { books.withLock(\.stock) }
    }

    /// Sells one ticket, and writes the stock that the seller computed. Returns false if the fencing token is stale.
    @discardableResult
    func sell(leaving rest: Int, for hold: Hold) throws -> Bool {
        do {
            try fenced(hold) {
                books.withLock {
                    $0.stock = rest
                    $0.seen.sold += 1
                }
            }
            return true
        } catch is StaleFencingToken {
            books.withLock { $0.seen.staleWrites += 1 }
            return false
        }
    }

    /// Reads the stock and immediately sells a ticket, if one is left.
    func sellOne(to hold: Hold) throws {
        let stock = try stock(for: hold)
        if stock > 0 { try sell(leaving: stock - 1, for: hold) }
    }

    private func fenced<Value: Sendable>(_ hold: Hold, _ effect: () throws -> Value) throws -> Value {
        guard let token = hold.fencingToken else { return try effect() }
        return try fence.write("tickets", fencingToken: token, effect)
    }
}
