import Logging
import RedlockCore
import RedlockNode

/// Logs when a Sentinel or Cluster node in a URL is lost while locks still work, and when it is back.
///
/// A lookup ends as soon as a majority agrees, so it does not notice that. Confined to the node's event loop.
final class WitnessMonitor {
    private let node: NodeClient
    private let logger: LogQueue
    private var surveys = Throttle(interval: .seconds(10))
    /// The witnesses that did not name the primary in the last survey.
    private var suspects: Set<NodeEndpoint.Address> = []
    private var reported: Set<NodeEndpoint.Address> = []

    /// Nil for a node that has no witness to spare, and for all voters but the first, because they share their witnesses.
    init?(of node: NodeClient, to logger: LogQueue) {
        guard node.endpoint.failover?.hasEnoughWitnesses == true, node.endpoint.voter?.number ?? 1 == 1 else { return nil }
        self.node = node
        self.logger = logger
    }

    func check(at now: Instant) {
        guard surveys.admit(at: now) else { return }
        node.surveyWitnesses { [weak self] in self?.record($0) }
    }

    private func record(_ survey: WitnessSurvey) {
        // Without a majority, the node cannot vote, which `NodeLog` reports.
        guard survey.primary != nil, let noun = node.endpoint.failover?.witnessNoun else { return }
        let dissenters = Set(survey.dissent.map(\.witness))
        // One survey may fall into a restart or a failover.
        let lost = dissenters.intersection(suspects)
        suspects = dissenters
        if !lost.isSubset(of: reported) {
            reported.formUnion(lost)
            logger.log(
                .warning, "a host in a node's URL is lost; locks still work, but run `redlock doctor`", node: node.endpoint,
                reason: survey.shortage(of: noun))
        } else if dissenters.isEmpty, !reported.isEmpty {
            reported = []
            logger.log(.notice, "all hosts in a node's URL report its primary again", node: node.endpoint)
        }
    }
}
