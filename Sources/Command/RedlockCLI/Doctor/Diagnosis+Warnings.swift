import RedlockNode

/// Shows a client's `NodeWarning`s as findings of the doctor.
extension Diagnosis {
    /// The warnings about a node's server that its URL does not accept.
    func openWarnings(about node: NodeFacts) -> [NodeWarning] { warnings(about: node).filter { !isAccepted($0, by: node) } }

    /// The finding for what a node's server hides on `topic`; nil if it hides nothing.
    func findingOfHidden(_ topic: NodeWarning.Topic, _ check: Finding.Check, on node: NodeFacts) -> Finding? {
        guard let warning = warnings(about: node).first(where: { $0.topic == topic && $0.acceptance != nil }) else { return nil }
        return Finding(check, warning, isAccepted: isAccepted(warning, by: node))
    }

    func acceptsEviction(_ node: NodeFacts) -> Bool { deployment.endpoints.contains { $0.description == node.name && $0.acceptsEviction } }

    private func warnings(about node: NodeFacts) -> [NodeWarning] { node.server.map(deployment.warnings) ?? [] }

    private func isAccepted(_ warning: NodeWarning, by node: NodeFacts) -> Bool {
        deployment.endpoints.contains { $0.description == node.name && $0.accepts(warning) }
    }
}

extension Finding {
    /// The finding for a client's warning. An accepted one is still shown, but leaves nothing to fix.
    init(_ check: Check, _ warning: NodeWarning, isAccepted: Bool, why: String? = nil) {
        if isAccepted {
            self.init(check, .ok, "accepted in its URL: \(warning.risk)", why: why)
        } else {
            self.init(check, .warning, warning.risk, warning.remedy, why: why)
        }
    }
}
