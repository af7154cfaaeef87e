import NIOCore
import RedlockCore

/// Keeps what a client needs from the current primary to prove its heir, and starts that `Succession` when another server
/// takes over. Confined to the node's event loop.
final class HeirWatch {
    private let follower: PrimaryFollower
    /// The current primary as it last described itself in its term, and where it was found.
    private var primary: (server: ServerIdentity, location: PrimaryLocation)?
    /// A second connection to that server; nil on a node with witnesses, which tell the address of each server.
    private var standingConnection: StandingConnection?
    private var succession: Succession?

    init(_ follower: PrimaryFollower) { self.follower = follower }

    private var access: NodeAccess { follower.access }

    func close() {
        succession.take()?.cancel()
        standingConnection.take()?.close()
    }

    /// Records a server that a lookup has found as the primary, once the client follows its term.
    func recordPrimary(_ server: ServerIdentity, at location: PrimaryLocation) { primary = (server, location) }

    /// Begins to prove that the server of a new connection is the heir of the recorded primary.
    ///
    /// - Parameter former: the tracker of the recorded primary's term.
    func beginSuccession(
        from former: TermTracker, _ evictions: EvictionHistory, to term: Term, over connection: NodeConnection, keeper: TermKeeper
    ) {
        succession.take()?.cancel()
        guard let primary, let server = connection.server, let location = connection.location else { return }
        let rule = HeirRule(
            former: former, heir: term, inheritance: Inheritance(from: primary.server, to: server), of: access.endpoint,
            at: access.environment.now(), timing: follower.timing, evictions: evictions)
        let formerPrimary = FormerPrimary(
            at: primary.location, over: standingConnection.take(), succeededBy: location, rule: rule, follower: follower)
        succession = Succession(to: term, from: formerPrimary, rule: rule, keeper: keeper)
        // The node client must be up before the marker is amended over its connection.
        let bound = NIOLoopBound(succession, eventLoop: access.eventLoop)
        access.eventLoop.execute { bound.value?.begin() }
    }

    /// Opens or pings the `StandingConnection`.
    func keepStandingConnection() {
        guard !access.endpoint.hasWitnesses, follower.timing.longestGapBeforeHeir > .zero, let runID = primary?.server.runID else { return }
        if standingConnection?.isClosed != false { standingConnection = StandingConnection(to: runID, access) }
        standingConnection?.keepAlive(every: follower.timing.lookupValidity, at: access.environment.now())
    }
}
