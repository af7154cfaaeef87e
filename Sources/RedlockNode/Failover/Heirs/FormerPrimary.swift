import NIOCore
import RedlockCore

/// Asks the servers what `HeirRule` needs to know: the former primary and, in a Cluster, the other primaries. Confined to
/// the node's event loop.
final class FormerPrimary {
    /// The former primary's time if all conditions hold.
    typealias Finding = Result<Nanoseconds, HeirObstacle>

    private let rule: HeirRule
    private let access: NodeAccess
    private let location: PrimaryLocation
    /// The only way to the server if the node has no witnesses.
    private let standingConnection: StandingConnection?
    private let heirID: NamedPrimary.ID?
    private let slot: Int
    /// Whether the other primaries of a Cluster have yet to show that the locks' slot was not migrating.
    private var mustAskOtherPrimaries: Bool
    private var queries: [ServerQuery] = []

    init(
        at location: PrimaryLocation, over standingConnection: StandingConnection?, succeededBy heir: PrimaryLocation, rule: HeirRule,
        follower: PrimaryFollower
    ) {
        self.location = location
        self.standingConnection = standingConnection
        self.rule = rule
        heirID = heir.id
        access = follower.access
        slot = follower.check.slot
        mustAskOtherPrimaries = access.endpoint.isCluster
    }

    /// Whether `examine` can still reach the server.
    var canBeAsked: Bool { access.endpoint.hasWitnesses || standingConnection?.isClosed == false }

    /// Ends all connections to the servers.
    func close() {
        cancelQueries()
        standingConnection?.close()
    }

    /// Checks the conditions. `completion` may never be called if the server stays silent, or if this is called again.
    func examine(then completion: @escaping (Finding) -> Void) {
        cancelQueries()
        // `TIME` comes last, because its age counts as a lead of the heir's clock.
        let commands = [["INFO"], mustAskOtherPrimaries ? WitnessReport.clusterViewCommand : ["TIME"]]
        askFormerPrimary(commands) { [weak self] replies in
            guard let self else { return }
            do throws(HeirObstacle) {
                guard let replies, let info = replies[0].text else { throw .formerSilent }
                if case .error = replies[0] { throw .formerSilent }
                try self.rule.checkFormerPrimary(ServerInfo(info))
                guard !self.mustAskOtherPrimaries else {
                    return self.askOtherPrimaries(in: ClusterView(replies[1].text ?? ""), then: completion)
                }
                guard let time = replies[1].serverTime else { throw .formerSilent }
                completion(.success(time))
            } catch {
                completion(.failure(error))
            }
        }
    }

    private func askFormerPrimary(_ commands: [[String]], then completion: @escaping ([RESPValue]?) -> Void) {
        if access.endpoint.hasWitnesses {
            ask(location.address, commands, then: completion)
        } else if standingConnection?.ask(commands, then: completion) != true {
            completion(nil)
        }
    }

    /// - Parameter view: the former primary's, which knows every server to which it can have migrated keys.
    private func askOtherPrimaries(in view: ClusterView, then completion: @escaping (Finding) -> Void) {
        guard view.myself != nil else { return completion(.failure(.formerSilent)) }
        let others = view.members.filter { !$0.isMyself && !$0.isReplica && heirID != .clusterNode(String($0.id)) }
        var remaining = others.count
        let succeed = { [weak self] in
            self?.mustAskOtherPrimaries = false
            self?.examine(then: completion)
        }
        guard remaining > 0 else { return succeed() }
        for other in others {
            guard let address = view.address(of: other, like: location.address) else {
                cancelQueries()
                return completion(.failure(.shardSilent))
            }
            ask(address, [WitnessReport.clusterViewCommand]) { [weak self, slot] replies in
                do throws(HeirObstacle) {
                    try HeirRule.checkOtherPrimary(ClusterView(replies?.first?.text ?? ""), id: other.id, slot: slot)
                    remaining -= 1
                    if remaining == 0 { succeed() }
                } catch {
                    self?.cancelQueries()
                    completion(.failure(error))
                }
            }
        }
    }

    /// - Parameter completion: gets the replies, or nil if the server gives none in time.
    private func ask(_ address: NodeEndpoint.Address, _ commands: [[String]], then completion: @escaping ([RESPValue]?) -> Void) {
        let server = access.forQuery(at: address, asWitness: false)
        let query = ServerQuery(server, commands: commands, timeout: access.options.connectTimeout) { completion(try? $0.get().replies) }
        queries.append(query)
    }

    private func cancelQueries() {
        for query in queries { query.cancel() }
        queries = []
    }
}
