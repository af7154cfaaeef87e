import RedlockCore

/// What a `NodeLink` is used for. All calls are made on the link's event loop.
///
/// The owners are `NodeClient`, `HandoverSubscriber`, `CommandClient`, `ServerQuery` and `StandingConnection`.
protocol NodeLinkOwner: AnyObject {
    /// The key of the `IntactMarker`, if each handshake must examine the server for lost keys.
    var intactMarkerKey: String? { get }
    /// Chooses the server for the link's next connection.
    func findServer(then completion: @escaping (Result<Destination, NodeFault>) -> Void)
    /// Reports that a server has accepted `connection`, whose TLS and handshake are still to come.
    func serverDidAccept(_ connection: NodeConnection)
    /// Creates the reader of a connection whose handshake is about to be written; nil if the connection carries only
    /// commands that bring their own reply handlers.
    func makeReader(for connection: NodeConnection) -> (any ConnectionReader)?
    /// Examines a connection after its handshake, and then either calls `activate` or ends the connection.
    func prepare(_ connection: NodeConnection, then activate: @escaping () -> Void)
    /// Reports that `connection` takes requests from now on, perhaps in place of an earlier one.
    func linkIsUp(over connection: NodeConnection)
    /// Reports that the link has lost its connection, or has failed to make one. `NodeLink.fault` says why.
    func linkIsDown()
    /// Reports that the link was closed for good.
    func linkIsClosed()
}

extension NodeLinkOwner {
    var intactMarkerKey: String? { nil }
    func findServer(then completion: @escaping (Result<Destination, NodeFault>) -> Void) { completion(.success(.ownAddress)) }
    func serverDidAccept(_ connection: NodeConnection) {}
    func makeReader(for connection: NodeConnection) -> (any ConnectionReader)? { nil }
    func prepare(_ connection: NodeConnection, then activate: @escaping () -> Void) { activate() }
    func linkIsUp(over connection: NodeConnection) {}
    func linkIsDown() {}
    func linkIsClosed() {}
}

/// The server that a connection is opened to.
struct Destination {
    /// The address in the endpoint itself.
    static let ownAddress = Destination()

    /// The primary of a node that fails over; nil for the endpoint's own address.
    var location: PrimaryLocation?
    /// The start of the lookup that found `location`; nil if no lookup was made for this connection.
    var lookupStart: LookupStart?
}

/// The part of a `NodeLinkOwner` that reads one connection's replies, and that ends with that connection.
protocol ConnectionReader: AnyObject {
    /// Takes a Pub/Sub message, which answers no request. Returns false if `reply` is not such a message.
    func takeMessage(_ reply: ReplyTape) -> Bool
    /// Reads a reply of any kind, before the request's own handler gets it.
    ///
    /// - Throws: if the connection must be closed.
    func read(_ reply: ReplyTape, to request: RequestPipeline.Request, at now: Instant) throws(NodeFault)
    /// Reports that all bytes that have arrived are read.
    ///
    /// - Parameter hadReplies: whether those bytes completed a reply.
    func didFinishReading(hadReplies: Bool, at now: Instant)
    /// Reports that the connection has closed, after the link has handled that.
    func connectionClosed(unanswered: [NodeTicket])
}
