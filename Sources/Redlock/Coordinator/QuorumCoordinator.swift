import NIOCore
import RedlockCore
import RedlockNode
import Synchronization

/// Runs the leases of some resources on one event loop. Callers post requests here, and nodes report here. `CoordinatorState` does the rest.
///
/// Architecture.md#one-acquire lists the functions that an acquire passes.
///
/// All state of a resource is in one lane, so only the mailbox needs a lock. The compiler checks that nobody else touches that state, and that
/// no two accesses overlap. It is not an actor, because each call would then go to Swift's thread pool and back, for a quarter more CPU.
///
/// It uses SwiftNIO's `EventLoop` directly, because requests, timer and connections all live on it: a protocol in between would cost time
/// for every request and have one implementation. One event loop serves all nodes; a thread for each node cost 14 times the CPU.
final class QuorumCoordinator: Sendable {
    let eventLoop: any EventLoop
    /// Runs tasks on the event loop, so that callers need no switch between threads. Each switch wakes another thread: without them, a prototype
    /// used 0.73 of the CPU with one task.
    let executor: ClosureExecutor
    let environment: ClientEnvironment
    let configuration: ValidatedConfiguration
    let logger: LogQueue
    let statistics = Mutex(RedlockStatistics())
    let nodes: [NodeClient]
    /// Why no lock can be taken, as `NodeGroupHealth` has it.
    let outage = Mutex<RedlockError?>(
        RedlockError(.unreachable, "no lock can be taken yet, because the client is connecting to the nodes"))
    let mailbox = Mailbox()
    /// The name of its inbox at the nodes.
    let id: UInt64
    let jitter: Jitter
    /// Nil until it connects.
    private let state: NIOLoopBoundBox<CoordinatorState?>
    /// Events that came from within another one; nil while there is none under way.
    private let late: NIOLoopBoundBox<[Event]?>

    /// Something that happens to the lane, on its event loop.
    typealias Event = (inout CoordinatorState) -> Void

    init(
        _ configuration: ValidatedConfiguration, on eventLoop: any EventLoop, in environment: ClientEnvironment, logger: LogQueue
    ) throws(RedlockError) {
        self.configuration = configuration
        self.eventLoop = eventLoop
        self.executor = ClosureExecutor { eventLoop.execute($0) }
        self.logger = logger
        self.environment = environment
        jitter = Jitter(seed: environment.seed())
        id = environment.seed()
        var nodes: [NodeClient] = []
        for (index, endpoint) in configuration.endpoints.enumerated() {
            do {
                nodes.append(try NodeClient(endpoint, id: NodeID(index), options: configuration.client, on: eventLoop, in: environment))
            } catch {
                throw RedlockError(.invalidConfiguration, "node \(index + 1), \(endpoint), \(error)")
            }
        }
        self.nodes = nodes
        state = .makeEmptyBox(valueType: CoordinatorState.self, eventLoop: eventLoop)
        late = .makeEmptyBox(valueType: [Event].self, eventLoop: eventLoop)
        for node in nodes { node.delegate = self }
    }

    /// Begins to connect to the nodes.
    ///
    /// - Parameter isFirst: whether it is the lane that looks after the servers for all lanes of its client.
    func connect(observer: MetricsCollector? = nil, isFirst: Bool = true) {
        eventLoop.execute {
            self.state.value = CoordinatorState(self, observer: observer, isFirst: isFirst)
            self.enter { $0.begin() }
        }
        for node in nodes { node.start() }
    }

    /// Adds a request from any thread. Requests are handled in this order.
    func submit(_ request: CoordinatorRequest) {
        guard let isFirst = mailbox.post(request) else { return request.refuse(at: environment.now()) }
        if isFirst { onLoop { $0.drain() } }
    }

    /// Lets an event change the state. Called on the event loop.
    ///
    /// An event can cause another one before it is over: a connection may fail while it is written to, for example. The other one follows then,
    /// so each event finds the state as the last one left it.
    func enter(_ event: @escaping Event) {
        guard late.value == nil else { return late.withValue { $0?.append(event) } }
        late.value = []
        state.withValue { $0?.change(event) }
        while let next = late.withValue({ $0?.isEmpty == false ? $0?.removeFirst() : nil }) { state.withValue { $0?.change(next) } }
        late.value = nil
    }

    func onLoop(_ event: @escaping @Sendable (inout CoordinatorState) -> Void) { eventLoop.execute { self.enter(event) } }

    func onLoop(in span: TimeAmount, _ event: @escaping @Sendable (inout CoordinatorState) -> Void) {
        eventLoop.scheduleTask(in: span) { self.enter(event) }
    }

    /// Reads the state. Called on the event loop, between two events.
    func withState<Result>(_ body: (CoordinatorState) -> Result) -> Result? { state.value.map(body) }
}

extension QuorumCoordinator: NodeClientDelegate {
    func node(_ id: NodeID, answered answers: [NodeAnswer]) { enter { $0.read(answers, from: id) } }
    func node(_ id: NodeID, hasLockOf holder: String?, _ ticket: NodeTicket) { enter { $0.leases[ticket.lease]?.runtime.rival = holder } }
    func node(_ id: NodeID, refusesForEver ticket: NodeTicket) { enter { _ = $0.leases[ticket.lease]?.runtime.blocked.insert(id) } }
    func nodeChanged(_ id: NodeID, isUp: Bool) { enter { $0.changed(id, isUp: isUp) } }
    func node(_ id: NodeID, clockWasSetBy step: Nanoseconds) { enter { $0.clock(of: id, wasSetBy: step) } }
    func node(_ id: NodeID, isUsedBy clients: Set<ConnectedClient>) { enter { $0.nodeGroup.compare(clients, at: id) } }
}
