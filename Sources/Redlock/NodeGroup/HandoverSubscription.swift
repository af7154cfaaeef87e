import Logging
import NIOCore
import RedlockCore
import RedlockNode

/// A second connection to every node, on which the node tells who has got a lock. Made when somebody first has to wait.
/// It is a second one because hiredis before 1.0 does not read RESP3, which could carry messages and replies on the same connection.
///
/// Nothing depends on it. A client that is not told finds out when it asks for its place again. Belongs to its lane.
final class HandoverSubscription: NodeClientDelegate {
    /// The name of the channel.
    let id: UInt64
    private(set) var subscribed = NodeSet.empty
    private var subscriptions: [NodeClient] = []
    private weak var coordinator: QuorumCoordinator?
    private var askedAt = Instant.distantPast
    private var hasWarned = false

    init(id: UInt64) { self.id = id }

    func open(on coordinator: QuorumCoordinator) {
        guard subscriptions.isEmpty else { return }
        self.coordinator = coordinator
        for node in coordinator.nodes {
            let subscription = NodeClient(listeningTo: id, beside: node)
            subscription.delegate = self
            subscriptions.append(subscription)
            subscription.start()
        }
    }

    func close() {
        for subscription in subscriptions { subscription.close() }
    }

    /// When `check` has something to do, if no answer comes before.
    var checkAt: Instant { subscriptions.reduce(.distantFuture) { min($0, $1.checkAt ?? .distantFuture) } }

    /// While somebody waits, asks the nodes every five seconds whether they are still there, because an inbox says nothing by itself. Asks for
    /// their clocks too: the line is ordered by them, and an answer that came late tells them wrong.
    func check(at now: Instant, isNeeded: Bool) {
        for subscription in subscriptions { subscription.check(at: now) }
        guard isNeeded, now - askedAt > .seconds(5) else { return }
        askedAt = now
        for subscription in subscriptions { subscription.send(["PING"]) }
        for node in coordinator?.nodes ?? [] { node.verify() }
    }

    func nodeChanged(_ id: NodeID, isUp: Bool) {
        if isUp { subscribed.insert(id) } else { subscribed.remove(id) }
        guard !isUp, !hasWarned, let node = subscriptions.first(where: { $0.id == id }), let fault = node.fault, fault.kind == .cannotListen
        else { return }
        hasWarned = true
        coordinator?.logger.log(
            .warning,
            "a node does not let this client listen, so waiting for locks takes longer; `redlock doctor` names the missing rights",
            node: node.endpoint, reason: fault.detail)
    }

    func node(_ id: NodeID, handed handovers: [Handover]) {
        guard let coordinator else { return }
        let run = subscriptions.first { $0.id == id }?.identity?.runID
        let node = coordinator.nodes[id.index]
        // A lock that was handed over is a vote. Without a proof it waits for an answer on the other connection.
        if handovers.allSatisfy({ node.confirms($0.proof) }) {
            coordinator.enter { $0.take(handovers, from: id, run: run) }
        } else {
            node.verify { [weak coordinator] in coordinator?.enter { $0.take(handovers, from: id, run: run) } }
        }
    }

    func node(_ id: NodeID, answered answers: [NodeAnswer]) {}
}
