import NIOPosix
import RedlockCore
import RedlockNode
import Synchronization

/// A connection to one server of the storage behind a ``RedisFencingGuard``, whose settings have been checked.
///
/// The connection closes with its last reference, so replacing it does not disturb a command that is still unanswered.
final class GuardedConnection: Sendable {
    /// After how long without a reply the connection is tested before its next use. Gateways keep an idle one for far longer.
    private static let idleLimit = Nanoseconds.seconds(5)

    private let client: CommandClient
    private let lastReplyAt = Mutex(BootClock.now())
    /// The hash slots that the server owned when the connection was opened; all slots unless the URL names a Cluster.
    let slots: [ClosedRange<Int>]
    /// When the lookup that found this server began.
    let lookedUpAt: Instant

    /// Finds the primary of `endpoint`, in a Cluster the owner of `slot`, connects to it, and checks its settings.
    init(to endpoint: NodeEndpoint, slot: Int) async throws(RedlockError) {
        let client: CommandClient
        do {
            client = try CommandClient(endpoint, slot: slot, on: MultiThreadedEventLoopGroup.singleton.next())
        } catch {
            throw RedlockError(.invalidConfiguration, "the guarded server cannot be used: \(error)")
        }
        do {
            slots = try await Self.connectAndCheck(client.link, slot: slot)
        } catch {
            client.link.close()
            throw error
        }
        lookedUpAt = await client.lookupStart()
        self.client = client
    }

    deinit { client.link.close() }

    /// Waits until a command can be sent, over a connection that has answered lately or is new.
    ///
    /// A plain server that is known to be down fails this at once. With failover, the caller has time for the next attempt to connect.
    func waitUntilAlive() async throws(NodeFault) {
        let link = client.link
        let failsFast = link.endpoint.failover == nil
        try await link.waitUntilUp(failingFast: failsFast)
        guard BootClock.now() - lastReplyAt.withLock({ $0 }) > Self.idleLimit else { return }
        do {
            try await link.probe()
        } catch {
            guard error.kind != .timedOut else { throw error }
            try await link.waitUntilUp(failingFast: failsFast)
        }
        lastReplyAt.withLock { $0 = BootClock.now() }
    }

    /// Sends a command once, and returns its reply, which may be an error.
    func send(_ command: [String]) async throws(NodeFault) -> RESPValue {
        defer { withExtendedLifetime(self) {} }
        let reply = try await client.link.command(command)
        lastReplyAt.withLock { $0 = BootClock.now() }
        return reply
    }

    /// Connects `link`, and returns the slots of its server if that server can keep the fences of `slot`.
    private static func connectAndCheck(_ link: NodeLink, slot: Int) async throws(RedlockError) -> [ClosedRange<Int>] {
        let endpoint = link.endpoint
        let memory: ServerInfo
        var slots = [0...ClusterSlots.count - 1]
        do throws(NodeFault) {
            try await link.waitUntilUp()
            memory = ServerInfo(try await link.command(["INFO", "memory"]).text ?? "")
            if endpoint.isCluster {
                slots = ClusterView(try await link.command(["CLUSTER", "NODES"]).text ?? "").myself?.slots ?? []
                guard slots.contains(where: { $0.contains(slot) }) else {
                    throw NodeFault(.notServing, "has no known owner of hash slot \(slot), because its nodes disagree")
                }
            }
        } catch {
            throw RedlockError(.unreachable, "the guarded server \(endpoint) \(error)")
        }
        // Only the `allkeys` policies can evict a fence. The others evict keys with a ttl, which fences do not have.
        if let policy = memory["maxmemory_policy"], policy.hasPrefix("allkeys"), memory["maxmemory"] != "0" {
            throw RedlockError(
                .invalidConfiguration,
                "the guarded server \(endpoint) may evict the largest fencing token (maxmemory-policy \(NodeFault.safe(policy))), and "
                    + "would then let old holders write; if it is also a cache, keep the guarded data on another server; "
                    + "otherwise set maxmemory-policy to noeviction, also in its redis.conf")
        }
        return slots
    }
}
