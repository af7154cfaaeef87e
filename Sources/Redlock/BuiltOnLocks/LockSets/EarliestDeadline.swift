import RedlockCore

/// Finds the earliest of many deadlines without reading all of them each time. Pure.
///
/// The deadlines may move later at any time, but never earlier. So each earlier reading is a lower bound, and only the lowest
/// reading has to be checked. A deadline is read again about once for each time that it has moved.
struct EarliestDeadline {
    private let count: Int
    /// The last reading of each deadline, as a binary min-heap. Empty until the first search.
    private var readings: [(deadline: Instant, index: Int)] = []

    init(among count: Int) {
        precondition(count > 0, "there is no deadline")
        self.count = count
    }

    /// An instant before which no deadline lies.
    var lowerBound: Instant { readings.first?.deadline ?? .distantPast }

    /// Returns the earliest deadline.
    ///
    /// - Parameter read: returns the current deadline with an index.
    mutating func find(reading read: (Int) -> Instant) -> Instant {
        // A sorted array is a heap.
        if readings.isEmpty { readings = (0..<count).map { (read($0), $0) }.sorted { $0.deadline < $1.deadline } }
        while true {
            let current = read(readings[0].index)
            if current == readings[0].deadline { return current }
            readings[0].deadline = current
            siftDown()
        }
    }

    private mutating func siftDown() {
        var parent = 0
        while true {
            var child = 2 * parent + 1
            if child + 1 < count, readings[child + 1].deadline < readings[child].deadline { child += 1 }
            guard child < count, readings[child].deadline < readings[parent].deadline else { return }
            readings.swapAt(parent, child)
            parent = child
        }
    }
}
