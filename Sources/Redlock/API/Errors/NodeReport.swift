import RedlockCore
import RedlockNode

extension Redlock {
    /// One node's response to a failed lock request. ``RedlockError/nodes`` contains a report for each node, in the
    /// configured order.
    public struct NodeReport: Sendable, Hashable, CustomStringConvertible {
        /// How a node voted in an attempt, or why it didn't vote.
        public enum Outcome: String, Sendable, Hashable {
            /// The node granted the request, but the attempt as a whole failed. If the node stored a key for a new
            /// lock, the client sends it a rollback.
            case granted
            /// The node refused the request, because it stores another client's lock.
            case refused
            /// The node couldn't serve the request, or its vote was ignored. The report's `reason` explains why.
            case failed
            /// The node didn't respond in time, its connection broke, or its grant couldn't be verified. The node may
            /// have stored the lock.
            case unknown
            /// The client sent no request to the node, because this node or too many other nodes were down.
            case notAsked
        }

        /// The node's configured URL, without the password or query parameters.
        public let node: String
        /// How the node voted, or why it didn't vote.
        public let outcome: Outcome
        /// The cause of the outcome and how to fix it, or nil if no details are known.
        public let reason: String?
        /// Whether the `reason` is that the node has not answered, so that waiting longer may help.
        package fileprivate(set) var isSilent = false

        /// Creates a report, for example for a ``RedlockError`` that a test double throws.
        public init(node: String, outcome: Outcome, reason: String? = nil) {
            self.node = node
            self.outcome = outcome
            self.reason = reason
        }

        /// Compares the node, the outcome and the reason.
        public static func == (a: NodeReport, b: NodeReport) -> Bool { a.node == b.node && a.outcome == b.outcome && a.reason == b.reason }

        /// Hashes the node, the outcome and the reason.
        public func hash(into hasher: inout Hasher) {
            hasher.combine(node)
            hasher.combine(outcome)
            hasher.combine(reason)
        }

        /// A single line with the node's URL, followed by the outcome or its reason.
        public var description: String {
            let reasonSuffices = outcome == .failed || outcome == .notAsked
            let result = reason.map { reasonSuffices ? $0 : "\(outcome.rawValue): \($0)" } ?? outcome.rawValue
            return Quoting.oneLine("\(node) \(result)")
        }
    }
}

extension NodeReport {
    /// Creates the report on `node` for a voting round that has ended.
    ///
    /// - Parameters:
    ///   - fault: What is currently wrong with the node, if anything.
    ///   - round: The votes of the round; nil if no request was sent.
    ///   - isOutage: Whether known faults rule out a quorum, so that a missing vote is no evidence of silence.
    init(_ node: NodeClient, fault: NodeFault?, in round: VotingRound?, isOutage: Bool) {
        let url = node.endpoint.description
        let hasSilentFault = fault?.causes.contains(.silence) == true
        let fault = fault?.detail
        switch round {
        case .some(let round) where round.granted.contains(node.id):
            self.init(node: url, outcome: .granted)
        case .some(let round) where round.refused.contains(node.id):
            self.init(node: url, outcome: .refused)
        case .some(let round) where round.failed.contains(node.id):
            let reason = fault ?? node.lastLockError?.detail ?? "could not serve the request"
            self.init(node: url, outcome: .failed, reason: reason)
        case .some(let round) where round.unknown.contains(node.id):
            self.init(node: url, outcome: .unknown, reason: node.isUp ? "did not respond in time" : fault)
        case .some(let round) where round.outstanding.contains(node.id):
            // The other nodes decided the round before this one answered.
            self.init(node: url, outcome: .unknown)
        case .some, nil:
            self.init(node: url, outcome: .notAsked, reason: fault)
        }
        let hasTimedOut = outcome == .unknown && node.isUp && !isOutage
        isSilent = reason != nil && (hasSilentFault || hasTimedOut)
    }
}
