import Logging
import NIOCore
import RedlockCore
import RedlockNode

/// A Pub/Sub connection to every node, on which the node announces that it has handed a lock to one of our waiting leases.
///
/// The connections are opened when the first lease has to wait. They are separate from the command connections because
/// hiredis before 1.0 does not read RESP3, which could carry messages and replies together.
///
/// The subscription only saves time. A lease that misses a message learns of the handover when it renews its queue entry.
final class HandoverSubscription: HandoverSubscriberDelegate {
    /// How often the connections are pinged while a lease waits. Without pings, a dead one would look like an idle one.
    private static let pingInterval = Nanoseconds.seconds(5)

    /// The ID that names the Pub/Sub channel.
    let id: UInt64
    /// The nodes on which the subscription is established.
    private(set) var subscribed = NodeSet.empty
    private var subscribers: [HandoverSubscriber] = []
    private weak var coordinator: QuorumCoordinator?
    private var pingedAt = Instant.distantPast
    private var hasWarned = false

    init(id: UInt64) { self.id = id }

    /// Subscribes on every node, unless that was done before.
    func open(on coordinator: QuorumCoordinator) {
        guard subscribers.isEmpty else { return }
        self.coordinator = coordinator
        for node in coordinator.nodes {
            let subscriber = node.makeSubscriber(to: id, delegate: self)
            subscribers.append(subscriber)
            subscriber.link.start()
        }
    }

    func close() {
        for subscriber in subscribers { subscriber.link.close() }
    }

    /// When a Pub/Sub connection that has left a request unanswered must next be checked, to replace it if it is
    /// dead.
    var checkAt: Instant { subscribers.reduce(.distantFuture) { min($0, $1.link.checkAt ?? .distantFuture) } }

    /// Replaces dead Pub/Sub connections to the nodes. While `isNeeded`, which means that a lease waits for its
    /// lock, also pings the connections periodically.
    func check(at now: Instant, isNeeded: Bool) {
        for subscriber in subscribers { subscriber.link.check(at: now) }
        guard isNeeded, now - pingedAt > Self.pingInterval else { return }
        pingedAt = now
        for subscriber in subscribers { subscriber.link.send(["PING"]) }
        // The nodes' clocks order the wait queue, and a reply that was read late gives a wrong offset, so they are read again.
        for node in coordinator?.nodes ?? [] { node.verify() }
    }

    func subscription(to id: NodeID, changed fault: NodeFault?) {
        if let fault {
            subscribed.remove(id)
            warnIfForbidden(on: id, by: fault)
        } else {
            subscribed.insert(id)
            if subscribed.count == coordinator?.configuration.quorum.needed { coordinator?.enter { $0.renewQueueEntries() } }
        }
    }

    /// Logs once that a node's ACL does not allow the subscription.
    private func warnIfForbidden(on id: NodeID, by fault: NodeFault) {
        guard !hasWarned, fault.kind == .cannotSubscribe, let node = coordinator?.nodes[id.index] else { return }
        hasWarned = true
        coordinator?.logger.log(
            .warning,
            "a node does not let this client listen, so waiting for locks takes longer; `redlock doctor` shows the missing rights",
            node: node.endpoint, reason: fault.detail)
    }

    func node(_ id: NodeID, handed handovers: [Handover], runID: String?) {
        guard let coordinator else { return }
        let node = coordinator.nodes[id.index]
        guard node.endpoint.failover == nil else { return coordinator.enter { $0.claim(handovers) } }
        // A handover is a vote, so the node's clock and role must be verified: by the message's own proof, or else by a
        // query on the command connection.
        node.verify(handovers) { [weak coordinator] in coordinator?.enter { $0.receive(handovers, from: id, runID: runID) } }
    }
}
