import Logging
import RedlockCore
import RedlockNode

/// Warns if a node doesn't let this user read the fencing floor (Protocol.md#the-floor). Confined to the coordinator's event loop.
///
/// The scripts ignore that denial, so that the user can still lock. But its tokens can decrease once another user has swept a
/// counter, and a client can't tell whether anybody sweeps (A5). No call waits for this check.
final class FloorCheck {
    typealias Denial = (node: NodeEndpoint, warning: NodeWarning)

    private let key: String
    private let logger: LogQueue
    private var askedNodes = NodeSet.empty
    /// The first denial. Later ones would only repeat it.
    private var denial: Denial?
    private var observer: ((Denial) -> Void)?

    init(keyPrefix: String, logger: LogQueue) {
        key = LockKey.floor(of: keyPrefix).fenceName
        self.logger = logger
    }

    /// Asks a node after its first fenced grant, because a short-lived client never sees the reply to a sweep.
    func recordFencedGrant(by node: NodeClient) {
        if !askedNodes.contains(node.id) { ask(node) }
    }

    /// Reads the floor. A denied sweep alone proves nothing, because tokens are safe if the user may only read the floor.
    func ask(_ node: NodeClient) {
        askedNodes.insert(node.id)
        guard denial == nil else { return }
        node.link.send(["GET", key]) { [weak self, endpoint = node.endpoint] reply in
            guard let self, self.denial == nil, reply.deniesKey else { return }
            let denial = (node: endpoint, warning: NodeWarning.deniedFloor(self.key))
            self.denial = denial
            self.logger.warnOnce("a node denies the fencing floor", node: endpoint, reason: denial.warning.description)
            self.observer?(denial)
        }
    }

    /// Calls `observer` with the first denial, now or when it arrives.
    func observe(_ observer: @escaping (Denial) -> Void) {
        if let denial { observer(denial) } else { self.observer = observer }
    }
}
