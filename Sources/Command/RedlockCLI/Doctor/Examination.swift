import CommandOutput
import RedlockCore
import RedlockNode

/// The facts about one node, as far as they are known. ``Diagnosis`` judges them.
struct NodeFacts: Sendable {
    var name: String
    /// Why the node could not be examined completely.
    var fault: NodeFault?
    /// Why the library itself cannot use it.
    var libraryFault: NodeFault?
    var server: ServerIdentity?
    /// The servers that answered on the connections to it: one, unless a proxy is in front of several.
    var runIDs: Set<String> = []
    /// How much memory is used, and the limit; 0 means no limit.
    var memory: (used: Int64, limit: Int64)?
    /// Round trips, shortest first.
    var roundTrips: [Nanoseconds] = []
    /// Its wall clock less our monotonic one, in the middle of what it can be.
    var clock: Nanoseconds?
    var clockStep: Nanoseconds?
    /// always, everysec or no; nil if it does not say.
    var appendfsync: String?
    var user: String?
    var missing: [LockRight] = []
    /// Why it refuses a lock, if not because of missing rights.
    var writeFault: NodeFault?
    var certificateEnd: Int64?
    var clients: Set<ConnectedClient>?
    var leftovers: Leftovers?
    /// A key that lives longer than any lock.
    var stranger: String?

    /// Keys without a ttl.
    struct Leftovers: Sendable {
        var seen = 0
        var isComplete = false
        var count = 0
        var example: String?
    }

    /// Why the library refuses the node by itself. Two names for one server are checked elsewhere.
    var refusal: NodeFault? { server.flatMap(Preflight.refusal(of:)) }

    var mayLock: Bool { missing.allSatisfy { !$0.purposes.contains(.locks) } }

    /// Why it can have no vote, however long it has been up.
    var voteFault: NodeFault? {
        let rights = mayLock ? nil : NodeFault(.denied, "does not allow this user what locks need")
        return fault ?? refusal ?? rights ?? libraryFault ?? writeFault
    }

    /// The round trips that 50 and 99 % do not exceed.
    var pace: (count: Int, p50: Nanoseconds, p99: Nanoseconds)? {
        let count = roundTrips.count
        return count == 0 ? nil : (count, roundTrips[(count * 50 + 99) / 100 - 1], roundTrips[(count * 99 + 99) / 100 - 1])
    }
}

/// Finds out about a node what ``Diagnosis`` wants to know, by commands that leave nothing behind.
///
/// Each fact is kept as soon as it is there: a node that goes silent in the middle is known as far as it came.
struct Examination: Sendable {
    let deployment: Deployment

    private static let roundTrips = 20
    private static let mostKeys = 10_000

    func facts() async -> [NodeFacts] {
        // What the library would meet, beside what can be found out about a server that it would not take.
        async let library = OpenNodes(deployment).ask { node throws(NodeFault) in
            try await NodeStanding.read(from: node.client).identity
        }
        async let listeners = OpenNodes(deployment, handshakeKind: .bare).ask { node throws(NodeFault) in
            let replies = try await node.replies(to: [["INFO", "server"].words] + RightsProbe.listening.attempts.map(\.arguments))
            let runID = ServerInfo(replies[0].text ?? "")["run_id"]
            return (runID: runID, missing: RightsProbe.listening.read(Array(replies.dropFirst())).missing)
        }
        let visits = await OpenNodes(deployment, handshakeKind: .bare).ask { node throws(NodeFault) in await examine(node) }
        return zip(zip(deployment.nodes, visits), zip(await library, await listeners)).map { visit, others in
            let (library, listener) = (others.0, try? others.1.get())
            var facts = (try? visit.1.get()) ?? NodeFacts(name: visit.0)
            if case .failure(let fault) = visit.1 { facts.fault = fault }
            facts.runIDs = Set([facts.server?.runID, (try? library.get())?.runID, listener?.runID].compactMap(\.self))
            if deployment.usesScripts { facts.missing += (listener?.missing ?? []).filter { !facts.missing.contains($0) } }
            switch library {
            // Only a whole greeting asks a node of a Cluster which slots it serves, and a new server whether it was admitted.
            case .success(let identity):
                facts.server?.servedSlots = identity.servedSlots
                facts.server?.mark = identity.mark
            case .failure(let fault): facts.libraryFault = fault
            }
            facts.libraryFault = facts.libraryFault ?? facts.roundTrips.first.flatMap(deployment.adaptiveTimeout)
            return facts
        }
    }

    private func examine(_ node: VisitedNode) async -> NodeFacts {
        let (endpoint, end) = (node.client.endpoint, BootClock.now() + node.timeout)
        var facts = NodeFacts(name: endpoint.description)
        facts.user = endpoint.credentials.map { $0.user ?? "default" }
        facts.certificateEnd = await node.client.certificateEnd()
        do throws(NodeFault) {
            try await readServer(node, &facts)
            let probe = RightsProbe(prefix: deployment.prefix, database: endpoint.database, usesScripts: deployment.usesScripts)
            (facts.missing, facts.writeFault) = probe.read(try await node.replies(to: probe.attempts.map(\.arguments)))
            try await readRoundTrips(node, &facts, until: end)
            try await readLeftovers(node, &facts, until: end)
            // Last, because a server with thousands of clients may need long, and the other facts matter more.
            facts.clients = await node.connectedClients()
        } catch { facts.fault = error }
        return facts
    }

    private func readServer(_ node: VisitedNode, _ facts: inout NodeFacts) async throws(NodeFault) {
        let replies = try await node.replies(to: [["INFO"], ["CONFIG", "GET", "appendfsync"], ["ACL", "WHOAMI"]].map(\.words))
        if let text = replies[0].text {
            let info = ServerInfo(text)
            facts.server = try ServerIdentity(info, readAt: BootClock.now())
            if let used = info["used_memory"].flatMap({ Int64($0) }) {
                facts.memory = (used, info["maxmemory"].flatMap { Int64($0) } ?? 0)
            }
        }
        facts.appendfsync = replies[1].items?.last?.text
        facts.user = replies[2].text ?? facts.user
    }

    /// By TIME, which the library is permitted, so that the clock is read on the way.
    private func readRoundTrips(_ node: VisitedNode, _ facts: inout NodeFacts, until end: Instant) async throws(NodeFault) {
        var watch = ClockStepDetector(drift: DriftBound())
        let began = BootClock.now()
        while facts.roundTrips.count < Self.roundTrips {
            // Half of the time is kept for what follows.
            if !facts.roundTrips.isEmpty, BootClock.now() + (end - began) / 2 > end { break }
            let sent = BootClock.now()
            let reply = try await node.replies(to: [["TIME"].words])[0].items?.compactMap(\.number) ?? []
            let now = BootClock.now()
            facts.roundTrips.append(now - sent)
            guard reply.count == 2 else { continue }
            let time = Nanoseconds.seconds(reply[0]) + Nanoseconds(1000) * reply[1]
            facts.clock = time - (sent + (now - sent) / 2 - Instant(nanoseconds: 0))
            facts.clockStep = watch.observe(time, askedAt: sent, answeredAt: now) ?? facts.clockStep
        }
        facts.roundTrips.sort()
    }

    /// A bounded look: some thousand keys, a few at a time.
    private func readLeftovers(_ node: VisitedNode, _ facts: inout NodeFacts, until end: Instant) async throws(NodeFault) {
        // What is no node is not looked at, and a lack of rights is said where rights are.
        guard facts.server?.mode != "sentinel", !facts.missing.contains(where: { ["+scan", "+pttl"].contains($0.grant) }) else { return }
        facts.stranger = try await stranger(on: node)
        var leftovers = NodeFacts.Leftovers()
        defer { facts.leftovers = leftovers }
        var scan = KeyScan(pattern: deployment.prefix.asPattern + "*")
        // The keys of a slow server are not worth the timeout.
        while leftovers.seen < Self.mostKeys, BootClock.now() + node.timeout / 5 < end {
            guard let keys = try await scan.next(from: node) else {
                leftovers.isComplete = true
                return
            }
            let ttls = try await node.replies(to: keys.map { [Array("PTTL".utf8), $0] })
            for (key, ttl) in zip(keys, ttls) where ttl == .integer(-1) {
                leftovers.count += 1
                leftovers.example = leftovers.example ?? Escaping.name(Escaping.text(key))
            }
            leftovers.seen += keys.count
        }
    }

    /// Looks at the first keys of all. A key without a ttl is one only if it is not under our prefix: there it is a leftover.
    private func stranger(on node: VisitedNode) async throws(NodeFault) -> String? {
        var scan = KeyScan(pattern: "*")
        guard let keys = try await scan.next(from: node) else { return nil }
        let ttls = try await node.replies(to: keys.map { [Array("PTTL".utf8), $0] })
        return zip(keys, ttls).first { key, ttl in
            if ttl == .integer(-1) { return !key.starts(with: deployment.prefix.utf8) }
            return ttl.number ?? 0 > deployment.maxTTL.wholeMilliseconds
        }.map { Escaping.name(Escaping.text($0.0)) }
    }
}
