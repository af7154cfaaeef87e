import RedlockCore
import RedlockNode

extension Redlock {
    /// What one node answered in the attempt that failed. An error has one report for each node, in the configured order.
    public struct NodeReport: Sendable, Hashable, CustomStringConvertible {
        /// One node's answer.
        public enum Outcome: String, Sendable, Hashable {
            /// It granted the lock. The attempt still failed, and the grant was undone.
            case granted
            /// It stores another client's lock.
            case refused
            /// It could not serve the request, or its vote was ignored; `reason` says why.
            case failed
            /// It did not answer in time, or the connection broke. It may have stored the lock.
            case unknown
            /// Nothing was sent to it: it was down, or too many others were.
            case notAsked
        }

        /// The node's URL as configured, without password and query.
        public let node: String
        /// What it answered.
        public let outcome: Outcome
        /// Why, and how to fix it, if that is known.
        public let reason: String?

        /// Makes a report, for an error of your own.
        public init(node: String, outcome: Outcome, reason: String? = nil) {
            self.node = node
            self.outcome = outcome
            self.reason = reason
        }

        /// One line: the node, the outcome, the reason.
        public var description: String {
            guard let reason else { return "\(node) \(outcome.rawValue)" }
            return outcome == .failed || outcome == .notAsked ? "\(node) \(reason)" : "\(node) \(outcome.rawValue): \(reason)"
        }
    }
}

extension NodeReport {
    /// The report on `node` as of the end of the attempt that `tally` counted.
    init(_ node: NodeClient, fault: NodeFault?, in tally: VotingRound?) {
        let fault = fault?.detail
        let failure = fault ?? node.lastLockError?.detail
        let (outcome, reason): (Outcome, String?) =
            switch tally {
            case .some(let tally) where tally.granted.contains(node.id): (.granted, nil)
            case .some(let tally) where tally.refused.contains(node.id): (.refused, nil)
            case .some(let tally) where tally.failed.contains(node.id): (.failed, failure ?? "could not serve the request")
            case .some(let tally) where tally.unknown.contains(node.id): (.unknown, node.isUp ? "did not answer in time" : fault)
            case .some(let tally) where tally.outstanding.contains(node.id): (.unknown, nil)  // the others had decided before it answered
            case .some, nil: (.notAsked, fault)
            }
        self.init(node: node.endpoint.description, outcome: outcome, reason: reason)
    }
}
