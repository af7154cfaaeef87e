import RedlockCore
import RedlockNodeModel

/// One server with its clock, and whether it runs. A plain node has one, and a node that fails over has two.
final class SimulatedServer {
    /// The index of the server's node.
    let number: Int
    var server: NodeServer
    var clock: SimulatedClock
    var isUp = true
    var isFrozen = false
    /// The connections whose next request arrived while the server was frozen, in order of arrival.
    var inbox: [SimulatedConnection] = []
    var node: SimulatedNode {
        _read { yield server.node }
        _modify { yield &server.node }
    }

    /// The connections that have subscribed to a handover channel.
    private(set) var listeners: [SimulatedConnection] = []

    /// Removes the subscribers whose connections have ended, and adds `connection` as a new one.
    func updateListeners(adding connection: SimulatedConnection? = nil) {
        let hasGone = { (listener: SimulatedConnection) in !listener.isOpen || listener.run != self.node.run }
        guard connection != nil || listeners.contains(where: hasGone) else { return }
        if let connection { listeners.append(connection) }
        listeners.removeAll(where: hasGone)
        node.inboxes = Set(listeners.compactMap(\.inbox))
    }

    /// The server's data of up to half a `maxTTL` ago, for a restart from an old snapshot or a replica that lags.
    var snapshot: SimulatedNode?

    /// The true time at which the server last became a replica.
    var demotedAt = Int64.min

    /// - Parameter isReplica: whether this is the second server of its node, which needs run IDs of its own.
    init(_ node: SimulatedNode, number: Int, clock: SimulatedClock, isReplica: Bool = false) {
        self.number = number
        server = NodeServer(node, number: isReplica ? NodeSet.capacity + number : number)
        server.isReplica = isReplica
        self.clock = clock
    }
}
