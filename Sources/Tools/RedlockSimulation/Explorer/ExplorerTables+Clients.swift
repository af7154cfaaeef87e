import RedlockCore

/// Clients, and what they make of an action.
extension ExplorerTables {
    /// What client `number` makes of an action.
    mutating func step(client number: Int, _ action: ExplorerClient.Action, at tick: Int) -> ExplorerClient.Step {
        let event = ClientEvent(client: number, action: action, tick: tick)
        if let known = steps[event] { return known }
        var client = clients[number].client
        var step = client.take(action, at: tick, scope, terms)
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
        var standing: UInt64?
        if case .queuedAtNodes(let place)? = machine?.state { standing = place.attempt.token.low }
        clients.append(
            ClientEntry(
                client: client, openRound: machine?.status.openRound?.number, wakeAt: machine?.wakeAt ?? .distantFuture,
                heldUntil: machine?.holding?.validUntil ?? .distantPast,
                mayExtend: machine?.holding != nil && machine?.isExtending == false && client.extensionsLeft > 0, standing: standing,
                origin: origin))
        clientHashes += Array(repeating: 0, count: symmetry.nodes.count)
        return number
    }

    /// The same client with the nodes in another order. Its events are repeated in that order.
    mutating func permuted(_ number: Int, _ permutation: Int) -> Int {
        guard let origin = clients[number].origin else { return number }
        return step(client: permuted(origin.client, permutation), origin.action.permuted(symmetry.nodes[permutation]), at: origin.tick).next
    }
}
