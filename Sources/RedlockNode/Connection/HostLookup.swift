import NIOCore
import NIOPosix
import RedlockCore
import Synchronization

/// Resolves a host name for one connection, on a thread that may block for as long as the DNS takes.
///
/// SwiftNIO's own resolver makes all lookups of an event loop one after the other. One name whose DNS server does not
/// answer would then keep every other node from reconnecting.
final class HostLookup: Resolver, Sendable {
    private static let queries = Mutex(SharedQueries<EventLoopPromise<[SocketAddress]>>())

    /// When the query began that this lookup shares, by `BootClock`.
    let queryStartedAt: Instant
    private let key: String
    private let answer: EventLoopPromise<[SocketAddress]>

    /// Starts one query for both address families, or joins the one that is under way.
    init(host: String, port: Int, on eventLoop: any EventLoop) {
        let key = Self.key(host: host, port: port)
        let answer = eventLoop.makePromise(of: [SocketAddress].self)
        let query = Self.queries.withLock { $0.join(key, answer, at: BootClock.now()) }
        self.key = key
        self.answer = answer
        queryStartedAt = query.startedAt
        if query.isFirst { UserThreads.shared.run { Self.resolve(host: host, port: port) } }
    }

    /// The name's addresses of both families.
    var addresses: EventLoopFuture<[SocketAddress]> { answer.futureResult }

    func initiateAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> {
        addresses.map { $0.filter { $0.protocol == .inet } }
    }

    func initiateAAAAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> {
        addresses.map { $0.filter { $0.protocol == .inet6 } }
    }

    /// Queries the system's resolver, which may block, and completes every lookup that waits for this name.
    private static func resolve(host: String, port: Int) {
        let result = Result { try System.addresses(of: host, port: port) }
        queries.withLock { queries in
            for answer in queries.finish(key(host: host, port: port)) { answer.completeWith(result) }
        }
    }

    private static func key(host: String, port: Int) -> String { "\(host) \(port)" }

    /// Whether this lookup's query is still running. A later query for the same name, by another connection, does not count.
    var isUnderWay: Bool { Self.queries.withLock { $0.start(of: key) } == queryStartedAt }

    /// Fails this DNS lookup and detaches it from the shared resolver query, which may outlive the event loop.
    /// Called on the event loop.
    func cancelQueries() {
        Self.queries.withLock { $0.leave(key) { $0.futureResult === addresses } }
        answer.fail(CancellationError())
    }
}

extension NodeFault {
    /// Connecting timed out while the DNS query was running. The query goes on, so a later connection may get its
    /// result.
    package static let slowLookup = NodeFault(
        .notConnected, "has a name that the DNS has not resolved yet; check the name servers of this machine", causes: [.slowLookup])
}
