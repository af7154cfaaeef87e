/// The waiting times of clients that contended for one lock, for one lock implementation.
struct Waits: Sendable {
    let name: String
    /// The smallest and the largest number of acquisitions of any client.
    let holds: ClosedRange<Int>
    /// The time from each request to its grant, in seconds.
    let seconds: [Double]

    /// The total waiting times of `count` clients that are waiting at a typical moment, in ascending order.
    ///
    /// The result has evenly spaced quantiles of the waits, weighted by duration: a wait of 2 s is in progress at twice
    /// as many moments as a wait of 1 s.
    func snapshot(of count: Int) -> [Double] {
        let total = seconds.reduce(0, +)
        var clients: [Double] = []
        var seen = 0.0
        for wait in seconds.sorted() {
            seen += wait
            while clients.count < count, (Double(clients.count) + 0.5) / Double(count) * total <= seen { clients.append(wait) }
        }
        return clients
    }
}
