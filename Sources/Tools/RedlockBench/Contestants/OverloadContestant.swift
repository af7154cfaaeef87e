import Redlock

/// The contestant for one lock whose callers give up after ``waiting``, and then call again at once.
///
/// A hundred holds fit into that time. So 2,000 callers make about 20 times as many calls as the lock can serve.
struct OverloadContestant: Contestant {
    static let hold = Duration.milliseconds(20)
    static let waiting = Duration.seconds(2)

    let clients: [Redlock]
    /// The number of tasks, which are divided among the clients.
    let callers: Int

    var name: String { "\(Quantity.grouped(Double(callers))) callers" }

    func run(seconds: Double) async throws -> Trial {
        let start = ContinuousClock.now
        let lock = BusyLock(clientCount: callers, hold: Self.hold) { caller, body in
            // Callers that began together would also give up together, and leave the queue to fresh calls.
            try await Task.sleep(until: start + Self.waiting * caller / callers)
            return try await clients[caller % clients.count].withLock("bench/overloaded", waiting: Self.waiting) { _ in try await body() }
        }
        // By the end of the lead-in, the oldest call in the queue is always near its deadline.
        return try await lock.contend(seconds: seconds, after: Self.waiting * 2)
    }
}
