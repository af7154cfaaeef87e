import NIOCore
import NIOPosix
import RedlockCore
import RedlockNode

/// Observes the lock's nodes with the library's own node clients, so that the demo shows what a client sees.
struct NodeMonitor: Sendable {
    /// The state of a node. The raw value is the text with which the demo announces a change to that state.
    enum State: String {
        case voting = "votes again"
        /// The node has restarted and may have forgotten a lock that is still held, so it is in quarantine.
        case quarantined = "is back, but its votes are ignored"
        case dead = "is dead"
    }

    private let clients: [NodeClient]

    init(_ urls: [String]) throws {
        var options = NodeClientOptions()
        // A short reconnect backoff, so that the demo shows at once that a node is back.
        options.reconnect = RetrySchedule(base: .milliseconds(20), cap: .milliseconds(100))
        options.quarantine = Nanoseconds(Sale.ttl)
        clients = try urls.map { try NodeClient(NodeEndpoint($0), options: options, on: MultiThreadedEventLoopGroup.singleton.next()) }
        for client in clients { client.link.start() }
    }

    func states() async throws -> [State] {
        var states: [State] = []
        for client in clients {
            let state = client.eventLoop.submit { () -> State in
                guard client.isUp else { return .dead }
                return client.quarantineEnd(at: BootClock.now()) == nil ? .voting : .quarantined
            }
            states.append(try await state.get())
        }
        return states
    }
}
