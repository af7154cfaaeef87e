import NIOCore
import RedlockCore

/// One search for the current primary of a failover node. It first asks the witnesses, if there are any, and then the
/// server itself.
///
/// Every question goes over a new connection, because an old one may still lead to a server that was cut off.
/// Confined to the node's event loop.
final class PrimaryLookup {
    /// A server that has confirmed that it is the named primary.
    typealias Found = (location: PrimaryLocation, server: ServerIdentity)

    /// The next address of a primary is tried after this part of the timeout, if the earlier ones are silent.
    private static let headStartsPerTimeout: Int64 = 8

    private(set) var start: LookupStart
    private let access: NodeAccess
    private let check: PrimaryCheck
    private let recordSentinel: (_ id: String, NodeEndpoint.Address) -> Void
    private let timeout: Nanoseconds
    private var queries: [ServerQuery] = []
    /// The timer that begins to try the primary's next address.
    private var nextProbe: Scheduled<Void>?

    /// Prepares a search in which each server may take `timeout` to answer.
    ///
    /// - Parameter recordSentinel: is told which Sentinel has answered at an address.
    init(
        _ access: NodeAccess, check: PrimaryCheck, timeout: Nanoseconds,
        recordSentinel: @escaping (_ id: String, NodeEndpoint.Address) -> Void
    ) {
        self.access = access
        self.check = check
        self.recordSentinel = recordSentinel
        self.timeout = timeout
        start = LookupStart(at: access.environment.now())
    }

    /// Closes the connections of the search. No completion handler is called afterwards.
    func cancel() {
        nextProbe.take()?.cancel()
        for query in queries { query.cancel() }
        queries = []
    }

    /// Whether a server has accepted a connection of the search.
    var isAccepted: Bool { queries.contains(where: \.isAccepted) }

    /// What the search is waiting for; nil if all servers that it has asked are connected or have failed.
    var pendingFault: NodeFault? {
        let pending = queries.compactMap(\.pendingFault)
        guard !pending.isEmpty else { return nil }
        let details = pending.map(\.detail).joined(separator: "; ")
        return NodeFault(
            .notConnected, "is still looking for its primary (\(details))", causes: Set(pending.flatMap(\.causes)),
            symptoms: pending.flatMap(\.symptoms))
    }

    /// Finds the address to connect to. A primary with only one address is not asked, because the handshake of that
    /// connection identifies it.
    func locate(then completion: @escaping (Result<PrimaryLocation, NodeFault>) -> Void) {
        name { [weak self] result in
            switch result {
            case .failure(let fault): completion(.failure(fault))
            case .success(let primary) where primary.addresses.count == 1: completion(.success(primary.location(at: primary.addresses[0])))
            case .success(let primary): self?.identify(primary) { completion($0.map(\.location)) }
            }
        }
    }

    // MARK: Asking the witnesses

    /// Finds out which server the node's name stands for: the endpoint's own address, or the primary that a majority
    /// of the witnesses names.
    func name(then completion: @escaping (Result<NamedPrimary, NodeFault>) -> Void) {
        guard access.endpoint.hasWitnesses else {
            completion(.success(NamedPrimary(epoch: 0, addresses: [access.endpoint.address])))
            return
        }
        askWitnesses { [weak self] tally in
            guard let outcome = tally.outcome else { return }
            self?.cancel()
            completion(outcome)
        }
    }

    /// Asks all witnesses at once, and calls `progress` after each answer.
    func askWitnesses(progress: @escaping (WitnessTally) -> Void) {
        guard let failover = access.endpoint.failover else { return }
        var tally = WitnessTally(of: failover)
        for (index, witness) in failover.witnesses.enumerated() {
            ask(witness, of: failover.discovery) { result in
                tally.record(result, from: index)
                progress(tally)
            }
        }
    }

    private func ask(
        _ witness: NodeEndpoint.Address, of discovery: NodeEndpoint.Discovery,
        then completion: @escaping (Result<WitnessReport, NodeFault>) -> Void
    ) {
        if case .sentinel(_, let name, _) = discovery {
            query(witness, asWitness: true, WitnessReport.sentinelCommands(name: name), then: completion) {
                [recordSentinel, spelling = access.endpoint.spelling.ofSentinels] replies throws(NodeFault) in
                let report = try WitnessReport(sentinelReplies: replies, name: name, of: spelling)
                recordSentinel(report.witnessID, witness)
                return report
            }
        } else {
            query(witness, asWitness: true, WitnessReport.clusterCommands, then: completion) { [check] replies throws(NodeFault) in
                try check.clusterReport(in: replies, from: witness)
            }
        }
    }

    // MARK: Asking the primary

    /// Finds an address at which the server confirms that it is `primary`. Each address gets a head start on the next.
    func identify(_ primary: NamedPrimary, then completion: @escaping (Result<Found, NodeFault>) -> Void) {
        probe(Probes(of: primary, then: completion))
    }

    /// The state of `identify`.
    private final class Probes {
        let primary: NamedPrimary
        let completion: (Result<Found, NodeFault>) -> Void
        var untried: ArraySlice<NodeEndpoint.Address>
        var faults: [NodeEndpoint.Address: NodeFault] = [:]

        init(of primary: NamedPrimary, then completion: @escaping (Result<Found, NodeFault>) -> Void) {
            self.primary = primary
            self.completion = completion
            untried = primary.addresses[...]
        }
    }

    private func probe(_ probes: Probes) {
        nextProbe.take()?.cancel()
        guard let address = probes.untried.popFirst() else { return }
        readIdentity(at: probes.primary.location(at: address)) { [weak self] result in
            guard let self else { return }
            switch result {
            case .success(let found):
                self.cancel()
                probes.completion(.success(found))
            case .failure(let fault):
                probes.faults[address] = fault
                self.probe(probes)
                guard probes.faults.count == probes.primary.addresses.count else { return }
                let faults = probes.primary.addresses.compactMap { address in probes.faults[address].map { (address, $0) } }
                probes.completion(.failure(self.access.endpoint.fault(connectingToPrimary: faults)))
            }
        }
        guard !probes.untried.isEmpty else { return }
        let bound = NIOLoopBound((lookup: self, probes: probes), eventLoop: access.eventLoop)
        nextProbe = access.eventLoop.scheduleTask(in: .nanoseconds((timeout / Self.headStartsPerTimeout).count)) {
            bound.value.lookup.probe(bound.value.probes)
        }
    }

    private func readIdentity(at location: PrimaryLocation, then completion: @escaping (Result<Found, NodeFault>) -> Void) {
        let commands = access.endpoint.isCluster ? [["INFO"], WitnessReport.clusterViewCommand] : [["INFO"]]
        query(location.address, asWitness: false, commands, then: completion) { [access, check] replies throws(NodeFault) in
            if case .error(let text) = replies[0] { throw NodeFault(errorReply: text, of: access.endpoint.spelling) }
            var server = try ServerIdentity(ServerInfo(replies[0].text ?? ""), readAt: access.environment.now())
            server.clusterNodes = replies.dropFirst().first
            try check.requirePrimary(server, at: location)
            return (location, server)
        }
    }

    private func query<Value>(
        _ address: NodeEndpoint.Address, asWitness: Bool, _ commands: [[String]],
        then completion: @escaping (Result<Value, NodeFault>) -> Void, parse: @escaping ([RESPValue]) throws(NodeFault) -> Value
    ) {
        let server = access.forQuery(at: address, asWitness: asWitness)
        let query = ServerQuery(server, commands: commands, timeout: timeout) { [weak self] result in
            let parsed = Result { () throws(NodeFault) in
                let answer = try result.get()
                let value = try parse(answer.replies)
                self?.start.rely(onDNSQueryStartedAt: answer.dnsQueryStartedAt)
                return value
            }
            completion(parsed)
        }
        queries.append(query)
    }
}
