package import NIOCore
package import RedlockCore

/// A client for commands outside the lock protocol, which go through its `link`. It counts no votes, and writes nothing
/// by itself. If the node fails over, each connection is made to the primary that a `PrimaryFollower` has just found.
///
/// The server may be a replica by then. A read-only replica, which is the default, refuses each write by itself.
package final class CommandClient: NodeLinkOwner, @unchecked Sendable {
    package let link: NodeLink
    private let follower: PrimaryFollower?

    /// Makes a client that identifies its server and selects the database. In a Cluster, it connects to the owner of `slot`.
    ///
    /// - Throws: if a certificate file of the endpoint cannot be used.
    package convenience init(
        _ endpoint: NodeEndpoint, slot: Int = 0, options: NodeClientOptions = NodeClientOptions(), on eventLoop: any EventLoop
    ) throws(NodeFault) {
        let access = try NodeAccess(endpoint, options: options, on: eventLoop, in: .real, lateness: LatenessMonitor(on: eventLoop))
        self.init(access, slot: slot, handshake: .alwaysWithScripts)
    }

    /// Makes a client that only logs in, so that it can examine a server that is unfit for locks. In a Cluster, it
    /// connects to the owner of the locks.
    ///
    /// - Throws: if a certificate file of the endpoint cannot be used.
    package convenience init(
        inspecting endpoint: NodeEndpoint, options: NodeClientOptions, on eventLoop: any EventLoop,
        in environment: ClientEnvironment = .real
    ) throws(NodeFault) {
        let access = try NodeAccess(endpoint, options: options, on: eventLoop, in: environment, lateness: LatenessMonitor(on: eventLoop))
        self.init(access, slot: TermMarker.slot(prefix: options.keyPrefix), handshake: .bare)
    }

    private init(_ access: NodeAccess, slot: Int, handshake: Handshake.Kind) {
        link = NodeLink(access, handshake: handshake)
        follower = PrimaryFollower(access, slot: slot)
        link.attach(to: self)
    }

    /// When the lookup began that found the connected server; `distantPast` without one. May be called from any thread.
    package func lookupStart() async -> Instant {
        let start = try? await link.eventLoop.submit { self.link.connection?.lookupStart?.instant }.get()
        return start ?? .distantPast
    }

    /// Asks every witness once which primary it names, and returns the answers in the order of the URL. The link need not
    /// have been started. May be called from any thread.
    package func askWitnesses() async -> [WitnessAnswer] {
        guard link.endpoint.hasWitnesses else { return [] }
        return await withCheckedContinuation { continuation in
            link.eventLoop.execute {
                guard let follower = self.follower else { return continuation.resume(returning: []) }
                follower.askAllWitnesses { continuation.resume(returning: $0) }
            }
        }
    }

    func findServer(then completion: @escaping (Result<Destination, NodeFault>) -> Void) {
        link.eventLoop.assertInEventLoop()
        guard let follower else { return completion(.success(.ownAddress)) }
        follower.findPrimary(then: completion)
    }

    func linkIsClosed() {
        link.eventLoop.assertInEventLoop()
        follower?.cancel()
    }
}
