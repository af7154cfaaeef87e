import RedlockCore

/// The numbering of client states, and the cache of client steps.
extension ExplorerTables {
    /// Returns the result of an action on the client state with index `number`, and caches it.
    mutating func step(client number: Int, _ action: ExplorerClient.Action, at tick: Int) -> ExplorerClient.Step {
        let event = ClientEvent(client: number, action: action, tick: tick)
        if let known = steps[event] { return known }
        var client = clients[number].client
        var step = client.take(action, at: tick, scope, parameters)
        step.next = self.number(of: client, from: event)
        step.numbers = (0..<scope.clients).map { index in
            step.sent.map { message in
                var message = message
                message.client = index
                return UInt32(self.number(of: message))
            }
        }
        steps[event] = step
        return step
    }

    mutating func number(of client: ExplorerClient, from origin: ClientEvent?) -> Int {
        if let number = clientNumbers[client.identity] { return number }
        let number = clients.count
        clientNumbers[client.identity] = number
        let machine = client.machine
        var queuedAttempt: UInt64?
        if case .queuedAtNodes(let place)? = machine?.state { queuedAttempt = place.attempt.token.low }
        clients.append(
            ClientEntry(
                client: client, openRound: machine?.status.openRound?.number, wakeAt: machine?.wakeAt ?? .distantFuture,
                heldUntil: machine?.holding?.validUntil ?? .distantPast,
                mayExtend: machine?.holding != nil && machine?.isExtending == false && client.extensionsLeft > 0,
                queuedAttempt: queuedAttempt,
                origin: origin))
        clientHashes += Array(repeating: 0, count: symmetry.nodes.count)
        return number
    }

    /// Returns the index of a client state after renumbering the nodes, by replaying the events that led to that state.
    mutating func permuted(_ number: Int, _ permutation: Int) -> Int {
        guard let origin = clients[number].origin else { return number }
        return step(client: permuted(origin.client, permutation), origin.action.permuted(symmetry.nodes[permutation]), at: origin.tick).next
    }
}
