import NIOCore
package import RedlockCore

/// Lists the clients of this library that use a node, so that their `SharedSettings` can be compared.
///
/// In a Cluster, a client connects only to the shards that have its keys, and `voters` changes which those are. So the census
/// also asks each shard on which a client with another number of voters would be. Confined to the link's event loop.
package final class ClientCensus {
    private let link: NodeLink
    private let timeout: Nanoseconds
    private var queries: [ServerQuery] = []
    private var timer: Scheduled<Void>?
    private var unansweredCount = 1
    /// Nil until a server has listed its clients.
    private var clients: ClientList?
    /// Whether the node's server has answered that it lists no clients to this user, so that asking again is useless.
    package private(set) var isDenied = false
    /// Whether the server was not asked, because another client has just asked it.
    package private(set) var hasMissedTurn = false
    /// Nil once the census is over.
    private var observers: [(ClientList?) -> Void]? = []

    /// Begins a census, which ends after `timeout` at the latest.
    ///
    /// - Parameters:
    ///   - prefix: the key prefix that the clients would have without voters; nil to ask no other shard.
    ///   - turn: a `SET … NX` that must not find its key, or else the census ends without a list.
    package init(over link: NodeLink, prefix: String?, timeout: Nanoseconds, turn: [String]? = nil) {
        self.link = link
        self.timeout = timeout
        let bound = NIOLoopBound(self, eventLoop: link.eventLoop)
        timer = link.eventLoop.scheduleTask(in: .nanoseconds(timeout.count)) { bound.value.end() }
        guard let turn else {
            ask(prefix: prefix)
            return
        }
        let isSent = link.send(turn) { reply in
            // A server that rejects this write grants no lock either, unless only the key is forbidden.
            if case .error(let text) = reply, NodeFault.stopsAllWrites(text) { return self.end() }
            guard reply == .null else { return self.ask(prefix: prefix) }
            self.hasMissedTurn = true
            self.end()
        }
        if !isSent { end() }
    }

    /// Takes a census from any thread.
    package static func clients(over link: NodeLink, prefix: String, timeout: Nanoseconds) async -> Set<ConnectedClient>? {
        await withCheckedContinuation { continuation in
            link.eventLoop.execute {
                ClientCensus(over: link, prefix: prefix, timeout: timeout).whenOver { continuation.resume(returning: $0?.clients) }
            }
        }
    }

    /// Calls `observer` with the clients, or with nil if no server has listed any, for example because the ACL denies that.
    package func whenOver(_ observer: @escaping (ClientList?) -> Void) {
        guard observers != nil else { return observer(clients) }
        observers?.append(observer)
    }

    /// Ends the census with the answers so far.
    package func end() {
        timer.take()?.cancel()
        for query in queries { query.cancel() }
        queries = []
        for observer in observers.take() ?? [] { observer(clients) }
    }

    private func ask(prefix: String?) {
        guard observers != nil else { return }
        if link.endpoint.isCluster, let prefix {
            link.send(WitnessReport.clusterViewCommand) { self.askOtherShards(in: ClusterView($0.text ?? ""), prefix: prefix) }
        }
        let isSent = link.send(["CLIENT", "LIST"]) { reply in
            switch reply {
            case .bulk: break
            case .error(let text): self.isDenied = !NodeFault.stopsAllWrites(text)
            default: self.isDenied = true
            }
            self.record(reply)
        }
        if !isSent { end() }
    }

    private func askOtherShards(in view: ClusterView, prefix: String) {
        guard observers != nil, let ownAddress = link.connection?.location?.address else { return }
        let slots = [ClusterSlots.slot(of: prefix.utf8)] + ClusterVoter.firstSlots
        for member in view.members where !member.isMyself && !member.hasFailed && slots.contains(where: member.owns) {
            guard let address = view.address(of: member, like: ownAddress) else { continue }
            unansweredCount += 1
            let server = link.access.forQuery(at: address, asWitness: false)
            let query = ServerQuery(server, commands: [["CLIENT", "LIST"]], timeout: timeout) { self.record(try? $0.get().replies[0]) }
            queries.append(query)
        }
    }

    private func record(_ reply: RESPValue?) {
        if case .bulk? = reply, let text = reply?.text {
            var list = ClientList(text, database: link.endpoint.database)
            if let clients { list.formUnion(clients) }
            clients = list
        }
        unansweredCount -= 1
        if unansweredCount == 0 { end() }
    }
}
