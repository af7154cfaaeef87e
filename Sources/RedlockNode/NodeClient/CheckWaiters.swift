import DequeModule

/// Closures that wait until the checks of a connection have reached some point, oldest first.
struct CheckWaiters<Point: Comparable> {
    private var waiters = Deque<(point: Point, body: () -> Void)>()

    var isEmpty: Bool { waiters.isEmpty }

    mutating func append(_ body: @escaping () -> Void, until point: Point) { waiters.append((point, body)) }

    mutating func removeAll() { waiters = [] }

    /// Removes and returns the oldest closure, if its point is no later than `progress`.
    mutating func pop(reachedBy progress: Point) -> (() -> Void)? {
        guard let oldest = waiters.first, oldest.point <= progress else { return nil }
        return waiters.removeFirst().body
    }
}
