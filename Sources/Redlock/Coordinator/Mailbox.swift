import RedlockCore
import Synchronization

/// The requests of callers. Any thread posts them, and the lane takes them in the same order.
final class Mailbox: Sendable {
    private struct Arrivals {
        var requests: [CoordinatorRequest] = []
        var isClosed = false
    }

    private let arrivals = Mutex(Arrivals())

    /// - Returns: whether it is the first request that waits, so that somebody has to wake the loop. Nil if the lane is closed. Its event loop may
    ///   be gone, too.
    func post(_ request: CoordinatorRequest) -> Bool? {
        arrivals.withLock { arrivals in
            guard !arrivals.isClosed else { return nil }
            arrivals.requests.append(request)
            return arrivals.requests.count == 1
        }
    }

    /// Takes what has arrived, and leaves an empty list with its memory.
    func empty(into requests: inout [CoordinatorRequest]) { arrivals.withLock { swap(&$0.requests, &requests) } }

    var isClosed: Bool { arrivals.withLock { $0.isClosed } }

    /// Refuses all requests from now on. Returns those that nobody has taken.
    func close() -> [CoordinatorRequest] {
        arrivals.withLock { arrivals in
            defer { arrivals = Arrivals(isClosed: true) }
            return arrivals.requests
        }
    }
}

/// The requests that a lane has taken from its mailbox.
///
/// SwiftNIO reads nothing while there are tasks to run. So a flood of requests is interrupted every few milliseconds. Otherwise, its own
/// answers would come too late.
struct RequestQueue {
    private var requests: [CoordinatorRequest] = []
    private var handled = 0
    /// Since when requests are handled without reading answers.
    var unreadSince: Instant?
    /// The loop reads answers before it takes more requests.
    var isPaused = false

    /// How long the loop may work before it reads answers.
    static let longestTick = Nanoseconds.milliseconds(5)

    /// Takes what has arrived, unless there is something left from before.
    ///
    /// - Returns: whether there is. Requests that arrived meanwhile have not woken the loop.
    mutating func open(_ mailbox: Mailbox) -> Bool {
        guard requests.isEmpty else { return true }
        mailbox.empty(into: &requests)
        return false
    }

    /// The next few requests: nil if there are none, and empty if answers have to be read first.
    mutating func next(at now: Instant) -> ArraySlice<CoordinatorRequest>? {
        guard handled < requests.count else {
            requests.removeAll(keepingCapacity: true)
            handled = 0
            return nil
        }
        guard now - (unreadSince ?? now) < Self.longestTick else {
            (isPaused, unreadSince) = (true, nil)
            return []
        }
        unreadSince = unreadSince ?? now
        let first = handled
        handled = min(first + 64, requests.count)
        return requests[first..<handled]
    }

    /// Those that nobody has handled.
    mutating func takeRest() -> ArraySlice<CoordinatorRequest> {
        defer { (requests, handled) = ([], 0) }
        return requests[handled...]
    }
}
