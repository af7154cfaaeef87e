import RedlockCore
import RedlockNodeModel

/// The numbering of node states and messages, and the cache of node steps.
extension ExplorerTables {
    mutating func number(of message: ExplorerMessage) -> Int {
        if let number = messageNumbers[message] { return number }
        let number = messages.count
        messageNumbers[message] = number
        messages.append(message)
        for clients in symmetry.clients {
            for nodes in symmetry.nodes {
                var permuted = message
                permuted.client = clients[message.client]
                permuted.node = nodes[message.node]
                messageHashes.append(UInt64(bitPattern: Int64(permuted.hashValue)))
            }
        }
        return number
    }

    mutating func number(of node: SimulatedNode) -> Int {
        let identity = identity(of: node, symmetry.clients[0])
        if let number = nodeNumbers[identity] { return number }
        nodeNumbers[identity] = nodes.count
        nodes.append(node)
        nodeHashes += symmetry.clients.map { UInt64(bitPattern: Int64(self.identity(of: node, $0).hashValue)) }
        return nodes.count - 1
    }

    /// The values that distinguish two node states, after renumbering the clients by a permutation.
    private func identity(of node: SimulatedNode, _ places: [Int]) -> [AnyHashable] {
        func renamed(_ token: LockToken) -> UInt64 { UInt64(10 * (places[Int(token.low) / 10 - 1] + 1)) + token.low % 10 }
        let lock = node.keys[.lock(Explorer.key)]
        let holder: UInt64? = if case .token(let token)? = lock?.value { renamed(token) } else { nil }
        // A set, because readers with the same expiry have no order.
        let readers = Set(node.readers(of: Explorer.key).map { [renamed($0.token), UInt64($0.expiresAt)] })
        let queue = node.waitQueue(of: Explorer.key).map { [renamed($0.token), UInt64($0.aliveUntil), $0.listens ? 1 : 0, UInt64($0.ttl)] }
        return [
            holder, lock?.expiresAt, node.keys[.fence(Explorer.key)]?.value, node.startedAt, isAdmitted(node), readers, queue,
            node.waitQueueExpiries[Explorer.key], node.keys[.fence(Explorer.floor)]?.value,
        ]
    }

    /// Returns a node's next state and the messages that it sends after an action, and caches them.
    mutating func step(node: Int, _ action: NodeEvent.Action, at wall: Int) -> NodeStep {
        let event = NodeEvent(node: node, action: action, wall: wall)
        if let known = nodeSteps[event] { return known }
        let now = Explorer.instant(wall)
        var copy = nodes[node]
        var step = NodeStep()
        switch action {
        case .executes(let number):
            let message = messages[number]
            let reply = Mutant.execute(message.command(scope), under: scope.mutant, on: &copy, at: now)
            if message.kind != .release { step.answer = answer(to: message, reply, by: copy, wall: wall) }
            // A quarantined node's handovers are ignored, like its other votes.
            for (turn, fence, _) in copy.handovers where counts(.handed, copy, wall: wall) {
                let client = Int(turn.member.high) - 1
                let handed = ExplorerMessage(kind: .handed, client: client, node: message.node, attempt: turn.token.low % 10, fence: fence)
                step.handovers.append(UInt32(self.number(of: handed)))
            }
            copy.handovers = []
        case .expiresKeys:
            if copy.entry(.lock(Explorer.key), at: now) == nil { copy.keys[.lock(Explorer.key)] = nil }
            copy.dropReaders(Explorer.key, at: now)
            copy.dropExpiredQueue(Explorer.key, at: now)
        case .losesKey: copy.keys[.lock(Explorer.key)] = nil
        case .isSwept:
            // The later clock also takes a held lock for expired, so this sweeps more than a real node would.
            let sweep = CounterSweep([Explorer.key], hint: now.nanoseconds / 1_000, lead: 0, fenceTTL: Explorer.fenceTTL)
            _ = Mutant.execute(.sweep(sweep), under: scope.mutant, on: &copy, at: Explorer.instant(wall + 100))
        case .restarts:
            let inboxes = copy.inboxes
            copy.restart(at: now, with: nil)
            copy.inboxes = inboxes
        }
        step.next = self.number(of: copy)
        nodeSteps[event] = step
        return step
    }

    mutating func answer(to message: ExplorerMessage, _ reply: NodeReply, by node: SimulatedNode, wall: Int) -> Int {
        var answer = message
        (answer.kind, answer.fence) =
            switch reply {
            case .ok: (.granted, 0)
            case .integer(2) where message.kind == .extend && scope.mutant != .lostKeyIgnored: (.restored, 0)
            case .integer(let value) where value > 0:
                (.granted, message.kind == .acquire || message.kind == .enqueue && scope.fencing ? UInt64(value) : 0)
            default: (.refused, 0)
            }
        // A restarted node may have lost the key, so its refusal proves nothing.
        if answer.kind != .refused || message.kind == .extend, !counts(message.kind, node, wall: wall) {
            answer.kind = .ignored
            answer.fence = 0
        }
        return number(of: answer)
    }

    /// Whether the node's admission marker is valid. The marker names one server process, because a restart may reload
    /// it from disk without the locks.
    func isAdmitted(_ node: SimulatedNode) -> Bool {
        scope.isAdmitted && (node.run == 1 || scope.mutant == .markOutlivesRestart)
    }

    func counts(_ kind: ExplorerMessage.Kind, _ node: SimulatedNode, wall: Int) -> Bool {
        if isAdmitted(node) { return true }
        switch (scope.mutant, kind) {
        case (.noQuarantine, _), (.handoverNotQuarantined, .handed), (.extendNotQuarantined, .extend), (.raiseNotQuarantined, .raise):
            return true
        default: break
        }
        // A node may overstate its uptime, so the client subtracts a margin. The worst case for the quarantine is a
        // node that always overstates it.
        let reportedUptime = (Explorer.instant(wall) - node.startedAt).count / 1_000_000_000 + Int64(scope.overReport)
        let trustedUptime = reportedUptime - (scope.mutant == .quarantineShortByASecond ? 0 : Int64(scope.overReport))
        return trustedUptime >= Int64(scope.quarantine)
    }

    /// Whether a message in flight can still have an effect. The explorer drops the others, so that more states are
    /// equal.
    func matters(_ number: UInt32, in state: ExplorerState) -> Bool {
        let message = messages[Int(number)]
        if message.kind == .handed {
            let queuedAttempt = clients[state.clients[message.client]].queuedAttempt
            return queuedAttempt == message.attempt || queuedAttempt != nil && scope.mutant == .formerTokenCounts
        }
        if message.isAnswer {
            let client = clients[state.clients[message.client]]
            return client.openRound == message.round || scope.losses > 0 && client.heldUntil > .distantPast
        }
        guard message.kind == .release else { return true }
        // A release matters only if the node has its token, or a request in flight may still store it.
        let node = nodes[state.nodes[message.node]]
        if node.keys[.lock(Explorer.key)]?.value == .token(message.token) { return true }
        if node.waitQueue(of: Explorer.key).contains(where: { $0.token == message.token }) { return true }
        if node.readers(of: Explorer.key).contains(where: { $0.token == message.token }) { return true }
        return state.messages.contains {
            let other = messages[Int($0)]
            return other.node == message.node && other.client == message.client && other.attempt == message.attempt
                && (other.kind == .acquire || other.kind == .enqueue || other.kind == .extend)
        }
    }
}
