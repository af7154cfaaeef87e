import RedlockCore
import RedlockNodeModel

/// One global state of an exploration. Clients, nodes and messages are indices into `ExplorerTables`, so copies are
/// cheap.
struct ExplorerState {
    var tick = 0
    var crashesLeft: Int
    var lossesLeft: Int
    /// The largest fencing token granted so far.
    var highestFence: UInt64 = 0
    var clients = SIMD4<Int>()
    var nodes = SIMD4<Int>()
    /// The indices of the messages in flight, in no particular order.
    var messages: [UInt32] = []
}

/// Assigns an index to every client state, node state and message of an exploration, and caches the result of every
/// step.
///
/// `LeaseMachine` and `SimulatedNode` are deterministic, so each step is computed once and looked up after that.
struct ExplorerTables {
    let scope: ExplorerScope
    let symmetry: ExplorerSymmetry
    let parameters: LeaseParameters

    struct ClientEntry {
        let client: ExplorerClient
        /// The round whose votes the client still awaits, if any.
        let openRound: UInt32?
        let wakeAt: Instant
        let heldUntil: Instant
        let mayExtend: Bool
        /// The attempt with which the client is in the wait queue, if any.
        let queuedAttempt: UInt64?
        /// The event that first led to this client state, or nil for an initial state.
        let origin: ClientEvent?
    }

    struct ClientEvent: Hashable {
        let client: Int
        let action: ExplorerClient.Action
        let tick: Int
    }

    var clients: [ClientEntry] = []
    var clientNumbers: [[AnyHashable]: Int] = [:]
    var steps: [ClientEvent: ExplorerClient.Step] = [:]

    struct NodeEvent: Hashable {
        enum Action: Hashable {
            case executes(message: Int)
            case expiresKeys
            /// The node loses the lock's key without a restart, as through DEL, FLUSHALL or eviction.
            case losesKey
            /// A sweep deletes the counter, and the clock then falls behind it, as in a failover to a slow replica.
            case isSwept
            /// The node restarts without its data.
            case restarts
        }

        let node: Int
        let action: Action
        /// The time of the event, in ticks on the node's own clock.
        let wall: Int
    }

    struct NodeStep {
        var next = 0
        var answer: Int?
        /// The indices of the handover notifications that the node sends in this step.
        var handovers: [UInt32] = []
    }

    var nodes: [SimulatedNode] = []
    var nodeNumbers: [[AnyHashable]: Int] = [:]
    var nodeSteps: [NodeEvent: NodeStep] = [:]

    var messages: [ExplorerMessage] = []
    var messageNumbers: [ExplorerMessage: Int] = [:]

    var clientHashes: [UInt64] = []
    var nodeHashes: [UInt64] = []
    var messageHashes: [UInt64] = []

    init(_ scope: ExplorerScope) {
        self.scope = scope
        symmetry = ExplorerSymmetry(scope)
        let drift = DriftBound(
            partsPerMillion: 0, constant: scope.mutant == .noDrift ? .zero : .seconds(Int64(scope.drift)), allowsForSlew: false)
        let ttl = Nanoseconds.seconds(Int64(scope.ttl))
        var parameters = LeaseParameters(quorum: Quorum(nodes: scope.nodes), ttl: ttl, attemptTimeout: ttl)
        parameters.drift = drift
        parameters.budget = scope.queues ? CallBudget(giveUpAt: Explorer.instant(1_000)) : nil
        parameters.queues = scope.queues
        if let ticks = scope.reservationTTL { parameters.reservationTTL = .seconds(Int64(ticks)) }
        parameters.fencing = scope.fencing
        // Allow a client to renew its queue entry at any time.
        parameters.renewal = .zero
        parameters.restores = false
        self.parameters = parameters
    }

    /// Returns the initial state, in which no client has made a request.
    mutating func start() -> ExplorerState {
        var state = ExplorerState(crashesLeft: scope.crashes, lossesLeft: scope.losses)
        for index in 0..<scope.clients {
            let shares = scope.shares && index > 0
            let client = ExplorerClient(
                attemptsLeft: scope.attempts, extensionsLeft: scope.extensions, shares: shares,
                writes: !shares, extends: scope.extensions > 0)
            state.clients[index] = number(of: client, from: nil)
        }
        for index in 0..<scope.nodes {
            // Unless the scope is fresh, the node has been up for longer than any quarantine.
            let start = scope.isFresh ? scope.wall(of: index, at: 0) : -1_000_000
            var node = SimulatedNode(startedAt: Explorer.instant(start))
            node.inboxes = Set(1...UInt64(scope.clients))
            // The extra millisecond makes a key expire exactly at its expiry time when `early` is 0.
            node.expiresEarlyBy = Int64(scope.early) * 1_000 + 1
            state.nodes[index] = number(of: node)
        }
        return state
    }
}
