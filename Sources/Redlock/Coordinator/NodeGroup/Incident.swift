package import RedlockCore
import RedlockNode

/// What is wrong with a client's nodes, and the one next step. Errors, the log and `redlock run` all take their words from here.
///
/// Fixtures/cli/incidents has the resulting texts for each kind of deployment.
package struct Incident: Sendable, CustomStringConvertible {
    let symptoms: [Symptom]
    /// How long the incident will probably last if only pauses must end; otherwise nil.
    package let pauseLeft: Nanoseconds?
    /// Whether calls that the pause will outlast give up at once.
    package let isPauseSettled: Bool
    /// Whether some node votes, which shows that the deployment is not new.
    let hasVotingNode: Bool

    /// Whether a server is paused because it has lost keys. That pause starts again with each loss, so it may never end.
    package var mayRecur: Bool { symptoms.contains { $0.prevention != nil } }

    /// What has happened to which servers.
    package var cause: String { symptoms.isEmpty ? "too few nodes have responded in time" : symptoms.sentence }

    /// How to do without the pause; nil if a paused server is known not to be new.
    package var shortcut: String? {
        guard !hasVotingNode else { return nil }
        let advice = symptoms.filter { $0.remedy == .wait }.map(\.setupAdvice)
        return advice.contains(nil) ? nil : advice.first.flatMap(\.self)
    }

    package var description: String { nextStep.map { "\(cause); \($0)" } ?? cause }

    /// The most specific remedy of any symptom; nil if `cause` includes it.
    private var nextStep: String? {
        if let pauseLeft {
            let wait = "wait \(pauseLeft.count / 1_000_000_000 + 1) s"
            if let prevention = symptoms.compactMap(\.prevention).first { return "\(wait), and \(prevention)" }
            return shortcut.map { "\(wait), or \($0)" } ?? wait
        }
        let failures = symptoms.filter { $0.remedy != .wait }
        if failures.contains(where: { $0.remedy == .included }) { return nil }
        for case .step(let step) in failures.map(\.remedy) { return step }
        return failures.compactMap(\.setupAdvice).first.map { "\($0), or else run `redlock doctor`" } ?? "run `redlock doctor`"
    }
}

extension NodeHealth {
    /// Describes the nodes that cannot vote, and those that have failed in `round`.
    ///
    /// - Parameter needed: how many nodes must vote for the incident to be over; by default, a quorum.
    func incident(in round: VotingRound? = nil, until needed: Int? = nil, at now: Instant) -> Incident {
        Incident(
            symptoms: nodes.flatMap { symptoms(of: $0, in: round) },
            pauseLeft: pauseLeft(until: needed ?? configuration.quorum.needed, at: now),
            isPauseSettled: settledPauseEnd(at: now) != nil,
            hasVotingNode: !votingNodes.isEmpty)
    }

    private func symptoms(of node: NodeClient, in round: VotingRound?) -> [Symptom] {
        let lockError = round?.failed.contains(node.id) == true ? node.lastLockError : nil
        // In an outage, the call's deadline may cut its last attempt short, and healthy nodes are not to blame for that.
        let silence = outageSince == nil && round?.unknown.contains(node.id) == true ? [Symptom.silent] : []
        let symptoms = (fault(of: node) ?? lockError)?.symptoms ?? silence
        return symptoms.map(node.attributing)
    }
}
