import RedlockCore

/// A set of instants, as sorted and disjoint intervals. Queries take logarithmic time, plus the size of their result.
struct Intervals {
    typealias Interval = ClosedRange<Instant>

    private(set) var all: [Interval] = []

    /// The instants that lie in at least `depth` of `intervals`. By default, that is their union.
    init(_ intervals: [Interval] = [], depth: Int = 1) {
        let edges = intervals.flatMap { [(at: $0.lowerBound, change: 1), (at: $0.upperBound, change: -1)] }
        var open = 0
        var start = Instant.distantPast
        for edge in edges.sorted(by: { ($0.at, -$0.change) < ($1.at, -$1.change) }) {
            open += edge.change
            if edge.change > 0, open == depth { start = edge.at }
            if edge.change < 0, open == depth - 1 { all.append(start...edge.at) }
        }
    }

    /// The parts of the set that lie within `window`.
    func parts(in window: Interval) -> [Interval] {
        all[all.partitionPoint { $0.upperBound >= window.lowerBound }...]
            .prefix { $0.lowerBound <= window.upperBound }.map { $0.clamped(to: window) }
    }

    /// The parts of `window` that lie outside the set.
    func gaps(in window: Interval) -> [Interval] {
        let parts = parts(in: window)
        let starts = [window.lowerBound] + parts.map(\.upperBound)
        let ends = parts.map(\.lowerBound) + [window.upperBound]
        return zip(starts, ends).filter { $0 < $1 }.map { $0...$1 }
    }

    func overlaps(_ window: Interval) -> Bool { !parts(in: window).isEmpty }

    func length(in window: Interval) -> Nanoseconds { parts(in: window).reduce(.zero) { $0 + $1.length } }
}

extension ClosedRange<Instant> {
    var length: Nanoseconds { upperBound - lowerBound }

    func extended(by span: Nanoseconds) -> Self { lowerBound...upperBound + span }

    /// The last `span` of the interval, or all of it if it is shorter.
    func suffix(lasting span: Nanoseconds) -> Self { Swift.max(lowerBound, upperBound - span)...upperBound }
}

extension Array {
    /// Binary search in an array whose elements satisfy `isReached` from some index on. Returns `count` if none does.
    func partitionPoint(_ isReached: (Element) -> Bool) -> Int {
        var low = 0
        var high = count
        while low < high {
            let middle = (low + high) / 2
            if isReached(self[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
