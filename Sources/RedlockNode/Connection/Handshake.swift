import RedlockCore

/// The first commands on a connection, and what their replies must be.
struct Handshake {
    private enum Step {
        case authenticate(NodeEndpoint.Credentials), select(Int), setName, info, slots, load(LockScript), compare(String), admission,
            subscribe(UInt64)
    }

    private let steps: [Step]
    private let clientName: String
    private var next = 0
    private var identity: ServerIdentity?

    init(
        credentials: NodeEndpoint.Credentials?, database: Int, clientName: String, handshakeKind: NodeClientOptions.HandshakeKind = .full
    ) {
        self.clientName = clientName
        var steps: [Step] = []
        if let credentials { steps.append(.authenticate(credentials)) }
        if database != 0, handshakeKind != .bare { steps.append(.select(database)) }
        steps.append(.setName)
        switch handshakeKind {
        case .full: steps += [.info, .slots] + LockScripts.all.map { .load($0) } + [.admission]
        case .withoutScripts(let prefix): steps += [.info, .slots, .compare("\(prefix)redlock.probe"), .admission]
        case .bare: break
        case .listening(let inbox): steps += [.info, .subscribe(inbox)]
        }
        self.steps = steps
    }

    var commands: [[String]] {
        steps.map { step in
            switch step {
            case .authenticate(let credentials): ["AUTH"] + (credentials.user.map { [$0] } ?? []) + [credentials.password]
            case .select(let database): ["SELECT", "\(database)"]
            case .setName: ["CLIENT", "SETNAME", clientName]
            case .info: ["INFO"]
            case .slots: ["CLUSTER", "NODES"]
            case .load(let script): ["SCRIPT", "LOAD", script.source]
            // No key has this value, so this changes nothing.
            case .compare(let key): ["SET", key, "probe", "IFEQ", "probe", "PXAT", "1"]
            case .admission: AdmissionMark.query
            case .subscribe(let inbox): ["SUBSCRIBE", "\(LockKey.inboxPrefix)\(LockToken(high: inbox, low: 0).wireForm.prefix(16))"]
            }
        }
    }

    /// Takes the next reply. Returns the server's identity after the last reply of a complete handshake.
    mutating func receive(_ reply: RESPValue, at now: Instant) throws(NodeFault) -> ServerIdentity? {
        guard next < steps.count else { throw NodeFault(.protocolViolation, "sent a reply to nothing") }
        let step = steps[next]
        next += 1
        if case .error(let text) = reply {
            if let fault = Self.faultOfConnection(text) { throw fault }
            // A server that cannot be a node, such as a Sentinel, lacks some of these commands.
            if !isOptional(step) { throw identity.flatMap(Preflight.refusal(of:)) ?? fault(of: step, text) }
        }
        switch step {
        case .authenticate, .select, .setName, .compare, .subscribe: break
        case .info: identity = try ServerIdentity(ServerInfo(reply.text ?? ""), readAt: now)
        case .slots: if identity?.mode == "cluster" { identity?.servedSlots = reply.text.map { ClusterSlots.served(accordingTo: $0) } }
        case .load(let script):
            guard reply.text == script.digest else {
                throw NodeFault(.protocolViolation, "names the \(script.name) script by a digest that is not its SHA-1")
            }
        case .admission: if let server = identity, let mark = reply.text { identity?.mark = AdmissionMark(mark, of: server) }
        }
        return isComplete ? identity : nil
    }

    /// Whether all replies have arrived.
    var isComplete: Bool { next == steps.count }

    /// The client's name only helps operators, so an error does not matter. Only nodes of a Cluster know slots, and `Preflight`
    /// refuses one that does not say which it serves. A server whose mark cannot be read counts as not admitted.
    private func isOptional(_ step: Step) -> Bool {
        switch step {
        case .setName, .slots, .admission: true
        case .authenticate, .select, .info, .load, .compare, .subscribe: false
        }
    }

    /// Errors that concern the connection or the server, and can answer any command.
    private static func faultOfConnection(_ text: String) -> NodeFault? {
        let prefixes = ["NOAUTH", "WRONGPASS", "LOADING", "DENIED", "ERR max number of clients"]
        return prefixes.contains { text.hasPrefix($0) } ? NodeFault(errorReply: text) : nil
    }

    private func fault(of step: Step, _ text: String) -> NodeFault {
        let shown = NodeFault.safe(text)
        // More rights help against nothing else.
        let lacksRight = text.hasPrefix("NOPERM")
        return switch step {
        case .authenticate: NodeFault(.denied, "does not accept this user and password (\(shown))")
        // Valkey 9.1 can limit a user to some databases.
        case .select(let database) where lacksRight && text.contains("to access database"):
            NodeFault(.denied, "does not let this user access database \(database) (\(shown)); add \(database) to the user's list db=…")
        case .select(let database) where lacksRight:
            NodeFault(.denied, "does not let this user select database \(database) (\(shown)); grant the user +select")
        case .select(let database): NodeFault(.denied, "has no database \(database) (\(shown))")
        case .info where lacksRight: NodeFault(.denied, "does not answer INFO (\(shown)); grant the user +info")
        case .load where lacksRight:
            NodeFault(
                .denied,
                "does not let this user run scripts (\(shown)); grant the user +@scripting\(identity?.canDoWithoutScripts == true ? ", or turn scripts off in all clients" : "")"
            )
        case .load where text.hasPrefix("ERR unknown command"):
            NodeFault(.denied, "knows no scripts (\(shown)); remove the rename-command for SCRIPT, EVAL and EVALSHA in its configuration")
        case .compare where text.hasPrefix("ERR syntax error"):
            NodeFault(
                .unfit,
                "does not know SET with IFEQ (\(shown)), so a client without scripts could not release its locks; "
                    + "use Valkey 8.1 or Redis 8.4, or later, or turn scripts on")
        case .subscribe where lacksRight:
            NodeFault(.cannotListen, "does not let this user subscribe (\(shown)); grant +subscribe and &\(LockKey.inboxPrefix)*")
        case .info, .load, .subscribe, .setName, .slots, .compare, .admission: NodeFault(errorReply: text)
        }
    }
}
