import NIOCore
import NIOPosix
import Synchronization

/// Resolves a host name for one connection, on a thread that may block for as long as the DNS takes.
///
/// SwiftNIO's own resolver makes all lookups of an event loop one after the other. One name whose DNS server does not
/// answer would then keep every other node from reconnecting.
final class HostLookup: Resolver, Sendable {
    /// The lookups that await a result, by host and port. Lookups of the same name share one query, and a name has an
    /// entry for as long as its query runs.
    private static let waiting = Mutex<[String: [HostLookup]]>([:])

    private let v4: EventLoopPromise<[SocketAddress]>
    private let v6: EventLoopPromise<[SocketAddress]>

    init(on eventLoop: any EventLoop) {
        v4 = eventLoop.makePromise()
        v6 = eventLoop.makePromise()
    }

    /// Returns the IPv4 addresses that the query started by `initiateAAAAQuery` finds.
    func initiateAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> { v4.futureResult }

    /// Starts one query for both address families. SwiftNIO calls this once for a connection, before `initiateAQuery`.
    func initiateAAAAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> {
        let key = Self.key(host: host, port: port)
        let isFirst = Self.waiting.withLock { waiting in
            let isFirst = waiting[key] == nil
            waiting[key, default: []].append(self)
            return isFirst
        }
        if isFirst { UserThreads.shared.run { Self.resolve(host: host, port: port) } }
        return v6.futureResult
    }

    /// Queries the system's resolver, which may block, and completes every lookup that waits for this name.
    private static func resolve(host: String, port: Int) {
        let result = Result { try System.addresses(of: host, port: port) }
        waiting.withLock { waiting in
            for lookup in waiting.removeValue(forKey: key(host: host, port: port)) ?? [] {
                lookup.v6.completeWith(result.map { $0.filter { $0.protocol == .inet6 } })
                lookup.v4.completeWith(result.map { $0.filter { $0.protocol == .inet } })
            }
        }
    }

    private static func key(host: String, port: Int) -> String { "\(host) \(port)" }

    /// Whether a DNS query for the endpoint's host name is still running.
    static func isUnderWay(for endpoint: NodeEndpoint) -> Bool {
        guard case .host(let host, let port) = endpoint.address else { return false }
        return waiting.withLock { $0[key(host: host, port: port)] != nil }
    }

    /// Fails this DNS lookup and detaches it from the shared resolver query, which may outlive the event loop.
    /// Called on the event loop.
    func cancelQueries() {
        Self.waiting.withLock { waiting in
            for name in waiting.keys { waiting[name]?.removeAll { $0 === self } }
        }
        v6.fail(CancellationError())
        v4.fail(CancellationError())
    }
}

extension NodeFault {
    /// Connecting timed out while the DNS query was running. The query goes on, so a later connection may get its
    /// result.
    package static let slowLookup = NodeFault(
        .notConnected, "has a name that the DNS has not resolved yet; check the name servers of this machine")
}
