import CommandOutput
import RedlockCore
import RedlockNode

/// What came of a short visit to one node.
struct Visit<Value: Sendable>: Sendable {
    /// Which server it is, and whether its vote counts; nil if it did not say.
    var standing: NodeStanding?
    /// Why it can have no vote. All commands use this rule, and the library has the same one.
    var refusal: NodeFault?
    var answer: Result<Value, NodeFault>

    /// What it answered if it can have a vote.
    var vote: Result<Value, NodeFault> { refusal.map { .failure($0) } ?? answer }
    var fault: NodeFault? { if case .failure(let fault) = vote { fault } else { nil } }

    /// The same without what it answered.
    var outcome: Visit<Void> { Visit<Void>(standing: standing, refusal: refusal, answer: answer.map { _ in }) }
}

/// A node that is being asked.
struct VisitedNode: Sendable {
    let client: NodeClient
    /// How long it may take for each answer.
    let timeout: Nanoseconds

    /// Sends all commands at once. Errors are replies, too.
    func replies(to commands: [[[UInt8]]]) async throws(NodeFault) -> [RESPValue] {
        do { return try await client.commands(commands, timeout: timeout) } catch  where error.kind == .timedOut {
            throw NodeFault(.timedOut, "did not answer within \(timeout.duration.text)\(Self.remedy(after: timeout))")
        }
    }

    /// Nobody can tell a slow node from one that is down, except by waiting longer.
    static func remedy(after timeout: Nanoseconds) -> String {
        "; if it is only slow, add --timeout \((timeout * 4).duration.argument)"
    }

    /// Asks one thing. An error that the node answers is thrown.
    @discardableResult
    func ask(_ command: [String]) async throws(NodeFault) -> RESPValue {
        let reply = try await replies(to: [command.words])[0]
        guard case .error(let text) = reply else { return reply }
        // Locks do without it, as if the user had no right to it.
        if text.hasPrefix("ERR unknown command") {
            throw NodeFault(.denied, "does not know \(command[0]); remove its rename-command from redis.conf, and restart it")
        }
        throw NodeFault(errorReply: text)
    }

    /// By TIME instead of PING, because the library needs that right too.
    func roundTrip() async throws(NodeFault) -> Nanoseconds {
        let sent = BootClock.now()
        try await ask(["TIME"])
        return BootClock.now() - sent
    }

    /// The clients of this library; nil if the user may not ask, which locks don't need.
    func connectedClients() async -> Set<ConnectedClient>? {
        let list = try? await ask(["CLIENT", "LIST"])
        return list?.text.map { ConnectedClient.all(in: $0) }
    }
}

extension Deployment {
    /// Why clients would not count the votes of a node that needs this long for an answer; nil if they would.
    func adaptiveTimeout(_ roundTrip: Nanoseconds) -> NodeFault? {
        guard roundTrip > attemptTimeout else { return nil }
        // A new connection needs several round trips.
        let enough = Nanoseconds.seconds(roundTrip.count * 4 / 1_000_000_000 + 1)
        return NodeFault(
            .unfit,
            "is too slow or too far away: it answers after \(roundTrip.duration.latency), and clients wait \(attemptTimeout.duration.text) "
                + "for a vote; use --timeout \(enough.duration.argument), and for services the settings timeout and attempt-timeout")
    }
}

extension [String] {
    /// The words of a command, as they are sent.
    var words: [[UInt8]] { map { [UInt8]($0.utf8) } }
}

extension NodeFault {
    /// Whether the node answers but cannot vote. Otherwise, it is unknown what the node stores.
    var isRefusal: Bool {
        switch kind {
        case .unfit, .denied, .cannotListen, .protocolViolation, .notServing: true
        case .notConnected, .tls, .stalled, .overloaded, .timedOut, .tooBusy, .closed, .quarantined: false
        }
    }
}
