package import RedlockCore

// The problem: a client that lists one node and a client that lists three can each have a quorum, and hold the same lock. The
// client that notices must not acquire locks (C26). But if two clients notice each other, they must not both wait for ever.
//
// The idea: a client announces its settings before it reads the others', so of two clients at least the later one sees the
// conflict. A client that sees one stops announcing, and so blocks nobody. Once it sees no conflict, it starts over like a new
// client: it announces, and reads again.
//
// An example: A and B start together, see each other, and both withdraw. After a random time, A looks again, finds nobody,
// announces, and still finds nobody. A acquires locks. B keeps finding A, and waits until A has left.

/// Decides whether a client may acquire locks, from what each census has found. A pure value, which `PeerWatch` feeds.
package struct ConflictTracker {
    package enum Standing {
        /// The client announces its settings, and acquires locks.
        case clear
        /// The client has seen a conflict. It neither announces nor acquires.
        case withdrawn
        /// The conflict seems to be over. The client announces again, and acquires once another census confirms that.
        case returning
    }

    /// A client whose node list conflicts with ours.
    package struct Sighting {
        package let client: ConnectedClient
        package let node: NodeID
        /// When every lock has expired that the client had when it was seen.
        let mattersUntil: Instant
        /// Whether our connection to the node has been replaced since.
        var isInterrupted = false
    }

    private let own: SharedSettings
    package private(set) var standing = Standing.clear
    /// The latest reason not to acquire locks; nil if the standing is `clear`.
    package private(set) var conflict: Sighting?
    /// Whether the client has acquired a lock. It then never withdraws, because it must stay visible to the others.
    package private(set) var hasAcquired = false
    private var sightings: [NodeID: Sighting] = [:]

    package init(own: SharedSettings) { self.own = own }

    package mutating func recordAcquisition() {
        hasAcquired = true
        standing = .clear
        conflict = nil
        sightings = [:]
    }

    /// Records the clients that a node has listed.
    package mutating func record(_ list: ClientList, of node: NodeID, at now: Instant) {
        guard !hasAcquired else { return }
        if sightings[node]?.isInterrupted == true { recordNoList(of: node, at: now) } else { sightings[node] = nil }
        guard let client = list.peers(of: own).first(where: { $0.settings.hasIncompatibleNodeCount(with: own) }) else { return }
        conflict = Sighting(client: client, node: node, mattersUntil: now + (client.settings.pauseBasis?.pause ?? .zero))
        sightings[node] = conflict
        standing = .withdrawn
    }

    /// Records a new connection to a node. Whatever ended the previous one may have disconnected the other client too, which keeps
    /// its locks meanwhile. So a list without that client proves nothing, until the client has been seen again.
    package mutating func recordConnection(to node: NodeID) { sightings[node]?.isInterrupted = true }

    /// Records that a node cannot list its clients. A client that was seen there may still be connected, but must not block this
    /// one for ever.
    package mutating func recordNoList(of node: NodeID, at now: Instant) {
        if let sighting = sightings[node], now >= sighting.mattersUntil { sightings[node] = nil }
    }

    /// Takes the next step back to `clear`, if no node shows a conflict. Call this when no census is under way.
    package mutating func advance() {
        guard sightings.isEmpty else { return }
        standing = standing == .withdrawn ? .returning : .clear
        if standing == .clear { conflict = nil }
    }
}
