import RedlockCore

/// A model checker that runs the real `LeaseMachine` through every interleaving of events in a small `ExplorerScope`.
///
/// The search is depth-first. In each state it tries every possible transition: a message is delivered, a client acts,
/// a node restarts or loses its key, or a tick passes. It stops at the first violation, such as two clients with valid
/// leases, and reports the transitions that led there.
///
/// Each state is visited once. States that differ only in the numbering of clients or nodes count as one: if client 0
/// has a grant from node 1, the case in which client 1 has one from node 2 needs no second search. States are compared
/// by a 64-bit hash, so skipping one by a collision is very unlikely, but possible.
package struct Explorer {
    package struct Outcome: Hashable, Sendable {
        package var scope: ExplorerScope
        /// The number of states visited, counting symmetric states once.
        package var states = 0
        /// The number of states covered, counting symmetric states separately.
        package var allStates = 0
        package var transitions = 0
        package var grants = 0
        /// False if the search reached the state limit before it had tried every transition.
        package var isComplete = true
        /// The first violation found, if any. `steps` lists the transitions that led to it.
        package var violation: String?
        package var steps: [String] = []
    }

    static let key = LockKey("r")
    static let floor = LockKey.floor(of: "")
    /// In milliseconds. No counter expires within a scope.
    static let fenceTTL: Int64 = 1_000_000_000

    /// The number of new states between two calls of `progress`.
    private static let progressInterval = 65_536

    /// Converts a tick to an instant. One tick is one second.
    static func instant(_ tick: Int) -> Instant { Instant(nanoseconds: Int64(tick) * 1_000_000_000) }

    private let scope: ExplorerScope
    private let limit: Int
    private let progress: (Int) -> Void
    private var tables: ExplorerTables
    /// The 64-bit fingerprints of the visited states.
    private var seen: Set<UInt64> = []
    private var outcome: Outcome

    /// Creates an explorer that gives up after `limit` states, and periodically passes the number of new states to
    /// `progress`.
    package init(_ scope: ExplorerScope, limit: Int = 100_000_000, progress: @escaping (Int) -> Void = { _ in }) {
        self.scope = scope
        self.limit = limit
        self.progress = progress
        tables = ExplorerTables(scope)
        outcome = Outcome(scope: scope)
    }

    package mutating func run() -> Outcome {
        visit(tables.start())
        outcome.steps.reverse()
        outcome.states = seen.count
        return outcome
    }

    private mutating func visit(_ state: ExplorerState) {
        guard outcome.violation == nil else { return }
        let fingerprint = tables.fingerprint(state)
        guard seen.insert(fingerprint.bits).inserted else { return }
        outcome.allStates += fingerprint.alike
        if seen.count % Self.progressInterval == 0 { progress(Self.progressInterval) }
        guard seen.count < limit else {
            outcome.isComplete = false
            return
        }
        if scope.losses == 0, hasTwoHolders(state) {
            fail("two clients may rely on the lock")
            return
        }
        exploreDeliveries(state)
        for client in 0..<scope.clients { exploreClientActions(state, client) }
        exploreNodeFaults(state)
        if state.tick < scope.horizon { explore("tick \(state.tick + 1)", from: state) { explorer, next in explorer.tick(&next) } }
    }

    /// Advances time by one tick, expires keys, and wakes every client whose timer is due.
    ///
    /// Late wake-ups need no exploring: they would only delay a release, and messages may be late anyway. The exception
    /// is mutants that use a stale clock reading.
    private mutating func tick(_ state: inout ExplorerState) {
        state.tick += 1
        for node in 0..<scope.nodes { step(node: node, .expiresKeys, &state) }
        guard !scope.usesStaleInstants else { return }
        // A queued client may renew its queue entry at any time, so a tick does not force it to.
        for client in 0..<scope.clients where mustWake(client, state) && tables.clients[state.clients[client]].queuedAttempt == nil {
            step(client: client, .wakes, &state)
        }
    }

    private func mustWake(_ client: Int, _ state: ExplorerState) -> Bool {
        tables.clients[state.clients[client]].wakeAt <= Self.instant(state.tick)
    }

    /// Whether two clients have valid leases at this tick, and at least one of them may write.
    private func hasTwoHolders(_ state: ExplorerState) -> Bool {
        let now = Self.instant(state.tick)
        var holders = 0
        var writers = 0
        for client in 0..<scope.clients {
            let entry = tables.clients[state.clients[client]]
            guard now < entry.heldUntil else { continue }
            holders += 1
            if entry.client.writes { writers += 1 }
        }
        return holders > 1 && writers > 0
    }

    private mutating func fail(_ violation: String) { outcome.violation = outcome.violation ?? violation }

    /// Takes one transition: applies `change` to a copy of the state, and searches on from the result.
    private mutating func explore(
        _ move: @autoclosure () -> String, from state: ExplorerState, _ change: (inout Explorer, inout ExplorerState) -> Void
    ) {
        guard outcome.violation == nil else { return }
        outcome.transitions += 1
        var next = state
        change(&self, &next)
        next.messages = next.messages.filter { tables.matters($0, in: next) }
        visit(next)
        // While the recursion unwinds from a violation, each transition adds itself to the counterexample.
        if outcome.violation != nil { outcome.steps.append(move()) }
    }

    // MARK: Transitions

    /// Tries the delivery of each message in flight.
    private mutating func exploreDeliveries(_ state: ExplorerState) {
        for (index, number) in state.messages.enumerated() where !state.messages[..<index].contains(number) {
            let message = tables.messages[Int(number)]
            if scope.inOrder, !message.isAnswer, state.messages.contains(where: { isAhead(tables.messages[Int($0)], of: message) }) {
                continue
            }
            explore(message.text, from: state) { explorer, next in
                next.messages.remove(at: index)
                if message.isAnswer {
                    explorer.step(client: message.client, message.heard, &next)
                } else {
                    explorer.step(node: message.node, .executes(message: Int(number)), &next)
                }
            }
        }
    }

    /// Whether `first` is a request that the same client sent to the same node before `second`.
    private func isAhead(_ first: ExplorerMessage, of second: ExplorerMessage) -> Bool {
        guard scope.areOfOneClient, first.client == 0, second.client == 1 else { return first.isAhead(of: second) }
        return !first.isAnswer && first.node == second.node
    }

    /// Tries each action that one client can take: acquire, wake, extend or release.
    private mutating func exploreClientActions(_ state: ExplorerState, _ index: Int) {
        let entry = tables.clients[state.clients[index]]
        if entry.client.machine == nil {
            guard entry.client.attemptsLeft > 0 else { return }
            if scope.areOfOneClient, index < 2 {
                let first = tables.clients[state.clients[0]].client
                let hasFirstEnded = first.machine == nil && first.attemptsLeft < scope.attempts
                guard hasFirstEnded == (index == 1) else { return }
                if hasFirstEnded {
                    explore("client \(index) asks", from: state) { explorer, next in explorer.step(client: index, .follows, &next) }
                    return
                }
            }
            for hint in scope.hints(at: state.tick) {
                explore("client \(index) asks", from: state) { explorer, next in explorer.step(client: index, .asks(hint: hint), &next) }
            }
            return
        }
        if mustWake(index, state) {
            explore("client \(index) wakes", from: state) { explorer, next in explorer.step(client: index, .wakes, &next) }
        }
        guard entry.heldUntil > .distantPast else { return }
        if entry.mayExtend, scope.losses == 0 || !hasOpenRound(state, index) {
            explore("client \(index) extends", from: state) { explorer, next in explorer.step(client: index, .extends, &next) }
        }
        if scope.releases {
            explore("client \(index) releases", from: state) { explorer, next in explorer.step(client: index, .releases, &next) }
        }
    }

    /// Tries a restart, a lost key and a sweep on each node, as far as the scope still allows them.
    private mutating func exploreNodeFaults(_ state: ExplorerState) {
        // Keys are lost only between a holder's rounds, not during one. Nor does a node lose the key of a client that
        // is still acquiring, because nobody could detect that lost vote afterwards.
        let canLoseKeys = state.lossesLeft > 0 && !hasOpenRound(state) && !isAnyClientAcquiring(state)
        for node in 0..<scope.nodes {
            if state.crashesLeft > 0 {
                explore("node \(node) restarts and has forgotten all", from: state) { explorer, next in
                    next.crashesLeft -= 1
                    explorer.step(node: node, .restarts, &next)
                }
            }
            if canLoseKeys {
                explore("node \(node) loses the key", from: state) { explorer, next in
                    next.lossesLeft -= 1
                    explorer.step(node: node, .losesKey, &next)
                }
            }
            if scope.sweeps {
                explore("node \(node) is swept, and its clock falls behind", from: state) { $0.step(node: node, .isSwept, &$1) }
            }
        }
    }

    /// Whether any client is acquiring the lock and does not hold it yet.
    private func isAnyClientAcquiring(_ state: ExplorerState) -> Bool {
        (0..<scope.clients).contains { client in
            let entry = tables.clients[state.clients[client]]
            return entry.client.machine != nil && entry.heldUntil == .distantPast
        }
    }

    /// Whether a holder has a request or a vote in flight. Checks the given client, or all clients if it is nil.
    private func hasOpenRound(_ state: ExplorerState, _ client: Int? = nil) -> Bool {
        state.messages.contains { number in
            let message = tables.messages[Int(number)]
            return message.kind != .release && message.client == client ?? message.client
                && tables.clients[state.clients[message.client]].heldUntil > .distantPast
        }
    }

    // MARK: Applying steps

    private mutating func step(client: Int, _ action: ExplorerClient.Action, _ state: inout ExplorerState) {
        let step = tables.step(client: state.clients[client], action, at: state.tick)
        state.clients[client] = step.next
        state.messages += step.numbers[client]
        for fence in step.grants {
            outcome.grants += 1
            if scope.losses > 0 { overtake(client, &state) }
            guard scope.fencing else { continue }
            if fence <= state.highestFence { fail("fencing token \(fence) after \(state.highestFence)") }
            state.highestFence = max(state.highestFence, fence)
        }
        if let violation = step.violation { fail(violation) }
    }

    /// Records in every other valid holder that `client` has acquired the lock.
    private mutating func overtake(_ client: Int, _ state: inout ExplorerState) {
        for other in 0..<scope.clients where other != client {
            guard tables.clients[state.clients[other]].heldUntil > Self.instant(state.tick) else { continue }
            state.clients[other] = tables.step(client: state.clients[other], .isOvertaken, at: state.tick).next
        }
    }

    private mutating func step(node: Int, _ action: ExplorerTables.NodeEvent.Action, _ state: inout ExplorerState) {
        let step = tables.step(node: state.nodes[node], action, at: scope.wall(of: node, at: state.tick))
        state.nodes[node] = step.next
        state.messages += step.handovers
        guard let number = step.answer else { return }
        // Delivering a refusal at once hides no violation, because a client with too many refusals cannot win anyway.
        let answer = tables.messages[number]
        if scope.hearsAtOnce || answer.kind != .granted {
            self.step(client: answer.client, answer.heard, &state)
        } else {
            state.messages.append(UInt32(number))
        }
    }
}
