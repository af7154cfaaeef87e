import RedlockCore
import RedlockNodeModel

/// Everything at one moment of an exploration, as numbers from `ExplorerTables`. Small and cheap to copy.
struct ExplorerState {
    var tick = 0
    var crashesLeft: Int
    var lossesLeft: Int
    /// The largest fencing token granted so far.
    var highestFence: UInt64 = 0
    var clients = SIMD4<Int>()
    var nodes = SIMD4<Int>()
    /// Requests and answers on their way, in no order.
    var messages: [UInt32] = []
}

/// Numbers for every client, node and message of an exploration, and the result of every step.
///
/// The machine and the node are pure functions. So each step is computed once, by the code that ships, and looked up after that.
struct ExplorerTables {
    let scope: ExplorerScope
    let symmetry: ExplorerSymmetry
    let terms: LeaseParameters

    struct ClientEntry {
        let client: ExplorerClient
        /// The round whose answers still matter to it.
        let openRound: UInt32?
        let wakeAt: Instant
        let heldUntil: Instant
        let mayExtend: Bool
        /// The attempt that stands in line.
        let standing: UInt64?
        /// The step that led to it; nil for the beginning.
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
            /// By DEL, FLUSHALL or eviction, for example.
            case losesKey
            /// With nothing in its memory.
            case restarts
        }

        let node: Int
        let action: Action
        /// In ticks on the node's own clock.
        let wall: Int
    }

    struct NodeStep {
        var next = 0
        var answer: Int?
        /// Messages to clients that the node gave the lock to.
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
        var terms = LeaseParameters(quorum: Quorum(nodes: scope.nodes), ttl: ttl, attemptTimeout: ttl)
        terms.drift = drift
        terms.giveUpAt = scope.queues ? Explorer.instant(1_000) : nil
        terms.queues = scope.queues
        terms.fencing = scope.fencing
        // At any time.
        terms.renewal = .zero
        terms.restores = false
        self.terms = terms
    }

    /// How all begins.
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
            // Otherwise up for ever, as far as any quarantine is concerned.
            let start = scope.isFresh ? scope.wall(of: index, at: 0) : -1_000_000
            var node = SimulatedNode(startedAt: Explorer.instant(start))
            node.inboxes = Set(1...UInt64(scope.clients))
            // Exactly at its mark if nothing is early.
            node.expiresEarlyBy = Int64(scope.early) * 1_000 + 1
            state.nodes[index] = number(of: node)
        }
        return state
    }
}
