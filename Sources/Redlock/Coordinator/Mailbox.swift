import DequeModule
import Synchronization

/// The thread-safe queue through which callers send requests to a coordinator, which takes them in the same order.
final class Mailbox: Sendable {
    /// What the sender of a request must do next.
    enum Receipt {
        /// No other request was waiting for the coordinator, so the sender must wake the event loop.
        case first
        /// An earlier request has already woken the event loop.
        case behindOthers
        /// The coordinator is closed, and its event loop may be gone, so the sender must answer the request itself.
        case closed
    }

    private struct State {
        var requests = Deque<CoordinatorRequest>()
        var isClosed = false
    }

    private let state = Mutex(State())

    func post(_ request: CoordinatorRequest) -> Receipt {
        state.withLock { state in
            guard !state.isClosed else { return .closed }
            state.requests.append(request)
            return state.requests.count == 1 ? .first : .behindOthers
        }
    }

    /// Moves all posted requests into the empty queue `requests`, whose storage the mailbox then reuses.
    func moveRequests(into requests: inout Deque<CoordinatorRequest>) { state.withLock { swap(&$0.requests, &requests) } }

    var isClosed: Bool { state.withLock { $0.isClosed } }

    /// Runs `body` unless the mailbox is closed, and keeps it open meanwhile. `body` must not use the mailbox.
    ///
    /// This lets a caller's task use the event loop, which its owner may shut down as soon as the coordinator has closed.
    func whileOpen<Result: Sendable>(_ body: () -> Result) -> Result? { state.withLock { $0.isClosed ? nil : body() } }

    /// Closes the mailbox for good, and returns the requests that are still in it.
    func close() -> Deque<CoordinatorRequest> {
        state.withLock { state in
            defer { state = State(isClosed: true) }
            return state.requests
        }
    }
}
