/// Which nodes take requests at the moment.
package struct NodeAvailability: Hashable, Sendable {
    /// They take new attempts.
    package var canAttempt: NodeSet
    /// They take the requests on which a lease depends, which have room of their own.
    package var reachable: NodeSet
    /// Their votes count. The others may have forgotten locks, so they are asked only to keep locks, and not for new ones: a waiting
    /// client would take the place of the holder there.
    package var voters: NodeSet
    /// They let this client stand in line.
    package var canEnqueue: NodeSet
    /// They can tell this client at once that it has the lock. It has to ask the others again and again.
    package var subscribed: NodeSet
    /// Since when too few nodes can vote; nil if there is no outage.
    package var outageSince: Instant?

    /// Every request reaches these nodes, and no request the others.
    package init(_ nodes: NodeSet) {
        (canAttempt, reachable, voters, canEnqueue, subscribed) = (nodes, nodes, nodes, nodes, nodes)
    }

    package static let everyone = NodeAvailability(.all(NodeSet.capacity))
    package static let nobody = NodeAvailability(.empty)
}
