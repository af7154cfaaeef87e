import RedlockCore
import RedlockNode

/// The settings of a ``Redlock`` client. Only the nodes are required.
///
/// Some settings must be the same in all clients that share locks.
/// <doc:ChoosingSettings#Settings-that-all-clients-share> lists them, and the same page explains when to change each
/// default.
///
/// ## Topics
///
/// ### Creating a configuration
///
/// - ``init(nodes:)-([String])``
/// - ``init(nodes:)-([RedlockConfiguration.Node])``
///
/// ### Nodes and connections
///
/// - ``nodes``
/// - ``Node``
/// - ``Authentication``
/// - ``Credentials``
/// - ``TLS``
/// - ``connection-swift.property``
/// - ``Connection-swift.struct``
/// - ``Retry-swift.struct``
///
/// ### Settings that all clients must share
///
/// - ``keyPrefix``
/// - ``maxTTL``
/// - ``driftFactor``
/// - ``quarantinesRestartedNodes``
/// - ``failover``
///
/// ### Waiting and timeouts
///
/// - ``waiting``
/// - ``waitingForNodes``
/// - ``waitsThroughShutdown``
/// - ``waitsForRelease``
/// - ``attemptTimeout``
///
/// ### Features and throughput
///
/// - ``fencing``
/// - ``usesScripts``
/// - ``holderName``
/// - ``lanes``
public struct RedlockConfiguration: Sendable {
    /// The nodes that vote on locks, up to 32. Each node is an independent standalone server, or a Sentinel, Cluster or
    /// managed deployment.
    ///
    /// See <doc:YourRedis> to choose the right URL for each node.
    public var nodes: [Node]

    /// The prefix that is prepended to each resource name to form its Redis key. The maximum length is 1024 bytes.
    ///
    /// The prefix is empty by default, as in most Redlock libraries. <doc:Comparison> lists the libraries that use one.
    ///
    /// Keys in a Redis Cluster need a hash tag, so the client replaces an empty prefix with `{redlock}` if every node
    /// is a Cluster whose URL has no `voters` parameter. With `voters`, an empty prefix stays empty. A client that sets
    /// `{redlock}` then uses different keys from a client with the default prefix, so the two clients don't exclude
    /// each other.
    public var keyPrefix: String = ""

    /// How much faster one machine's clock may run than another's, as a fraction. Defaults to 0.01 (1%), and can be at
    /// most 0.5.
    ///
    /// Each lease is valid for its TTL minus a drift allowance. The allowance is this fraction of the TTL, plus 2 ms,
    /// plus 1/13 of the TTL. The last part covers clock slewing by chrony, so you don't need to raise the factor for
    /// slewing.
    public var driftFactor: Double = 0.01

    /// The longest TTL that a lease may have, from 10 ms to one day. Defaults to 60 s.
    ///
    /// Keep this value small, and rely on renewal for longer work. It determines the length of each
    /// [pause](<doc:Pauses>), during which clients ignore the votes of a node that may have lost locks.
    public var maxTTL: Duration = .seconds(60)

    /// Whether to ignore a node's votes after it starts, until any locks that it may have forgotten have expired.
    /// Defaults to true.
    ///
    /// Leave this setting on. A restarted node may have forgotten a lock that is still held, and counting its vote
    /// could give that lock to a second client. No persistence setting removes this risk, so the client logs a warning
    /// if this setting is off.
    ///
    /// To let brand-new nodes vote immediately, run `redlock admit` instead. For a development server, add
    /// `?throwaway=true` to its URL.
    ///
    /// Regardless of this setting, the client delays or ignores the votes of a node whose clock jumps forward.
    public var quarantinesRestartedNodes: Bool = true

    /// How long an endpoint can keep routing new connections to its old primary after a failover. Defaults to nil.
    /// See <doc:YourRedis#Managed-Redis-services> for the endpoints that need it.
    ///
    /// An endpoint doesn't switch for all clients at the same moment. After one client has reached the new primary,
    /// another client's new connection may still be routed to the old primary, for example because of a cached DNS
    /// record. Set this property to the longest time that this overlap can last.
    ///
    /// > Warning: If the value is too low, two clients can hold the same lock. The client can't verify the value.
    ///
    /// Setting this property is equivalent to adding `?failover=` to every URL that doesn't already have it. URLs that
    /// list three or more Sentinels or Cluster nodes don't need the value, and ignore it.
    public var failover: Duration?

    /// The default time that `acquire` and `withLock` wait for a lock. Defaults to 10 s, and each call can override it.
    ///
    /// Keep this time plus your closure's running time within 80% of your request timeout (see
    /// <doc:LockingReference#Waiting>). Otherwise, an overloaded lock always goes to a call that is about to be cancelled,
    /// and almost no work completes.
    public var waiting: Duration = .seconds(10)

    /// How long a call waits during an outage, when too few nodes can vote. By default (nil), outages have no separate
    /// limit, and count toward ``waiting``.
    ///
    /// If you set this property, a call waits up to this long during each outage, and ``waiting`` limits only the time
    /// spent waiting for other holders. `tryAcquire` and `withLockIfAvailable` then wait for the nodes too, although
    /// they still never wait for a holder. `lead` ignores both limits, and waits indefinitely.
    ///
    /// With `.zero`, calls throw `unreachable` immediately during an outage. A new client still gets
    /// ``Connection/timeout`` to connect, and the client first tries to reopen a broken connection.
    public var waitingForNodes: Duration?

    /// Whether calls keep waiting for a lock after their `ServiceGroup` starts to shut down. Defaults to false.
    ///
    /// By default, waiting calls throw `cancelled` immediately, so that the service exits quickly. Enable this setting
    /// if your service must not fail requests during a rolling deployment. The group's
    /// `maximumGracefulShutdownDuration` then ends any remaining waits, so keep ``waiting`` shorter than that duration.
    ///
    /// Regardless of this setting, calls inside a scheduled job keep waiting, and `lead` stops.
    public var waitsThroughShutdown: Bool = false

    /// Whether `withLock` waits for a quorum of nodes to confirm the release before it returns. Defaults to true.
    ///
    /// If you disable this setting, `withLock` returns as soon as it has sent the release, which saves a round trip.
    /// The nodes still process the release before this client's next request for the lock, and
    /// ``Redlock/Redlock/shutdown(grace:)`` still waits for the confirmation.
    ///
    /// Leave it enabled if you tell another process that the lock is available after `withLock` returns. Otherwise,
    /// that process could find the lock still held. If it is disabled, a loss that only the release reveals is logged and
    /// counted, but `withLock` doesn't throw `lost` for it.
    public var waitsForRelease: Bool = true

    /// The timeout for one attempt to acquire or renew a lock. Defaults to 500 ms, and is capped at half of the lease's
    /// TTL.
    ///
    /// An attempt ends as soon as a quorum has responded, so this timeout matters only if most nodes are slow.
    public var attemptTimeout: Duration = .milliseconds(500)

    /// The backoff between attempts while too few nodes answer, or while the client cannot use a lock's wait queue.
    package var backoff = Retry()

    /// The key prefix whose `IntactMarker` this client uses on standalone servers, if that is not ``keyPrefix``.
    ///
    /// `redlock bench` has a new key prefix for each run. A marker under that prefix would never expire, and would begin with a
    /// pause on a server that was flushed long ago.
    package var markerPrefix: String?

    /// The connection timeout, reconnection backoff and client name.
    public var connection = Connection()

    /// Whether leases get a ``Redlock/Lease/fencingToken``. Defaults to true, and each call can override it in its
    /// options.
    ///
    /// Disabling fencing tokens reduces the load on the nodes.
    public var fencing: Bool = true

    /// Whether the client may run Lua scripts on the nodes. Defaults to true.
    ///
    /// Disable scripts only if the client's ACL user isn't allowed to run `EVAL` and `SCRIPT LOAD`. Without scripts,
    /// every node must run at least Valkey 8.1 or Redis 8.4, and you must also disable ``fencing``. See
    /// <doc:ChoosingSettings> for the other features that need scripts.
    ///
    /// The client never falls back to this mode automatically, because you would lose fencing tokens without noticing.
    public var usesScripts: Bool = true

    /// The name that operators see as the holder of this client's locks. Defaults to the hostname and process ID.
    ///
    /// Set it to nil to store no name. See ``Redlock/HolderName``.
    public var holderName: HolderName? = .process()

    /// The number of coordinators that process this client's lock requests in parallel. Defaults to 1, and can be at
    /// most 64.
    ///
    /// One coordinator handles tens of thousands of locks per second. Each coordinator runs on an event loop, and has
    /// its own connection to every node. The library starts at most eight threads per process, or one per core if the
    /// machine has more than eight cores. Any additional coordinators share those threads.
    public var lanes: Int = 1

    /// Creates a configuration with default settings for the given node URLs.
    public init(nodes urls: [String]) {
        self.init(nodes: urls.map(Node.init(url:)))
    }

    /// Creates a configuration with default settings for the given nodes.
    @_disfavoredOverload  // so that an empty list is not ambiguous
    public init(nodes: [Node]) {
        self.nodes = nodes
    }

    /// An exponential backoff with jitter. Each delay is random, and its upper bound doubles after every failure.
    public struct Retry: Sendable {
        /// The maximum delay after the first failure. Defaults to 1 ms.
        public var base: Duration
        /// The maximum delay after any number of failures. Defaults to 200 ms.
        public var cap: Duration

        /// Creates a backoff. The defaults match the client's backoff between attempts to acquire a lock.
        public init(base: Duration = .milliseconds(1), cap: Duration = .milliseconds(200)) {
            self.base = base
            self.cap = cap
        }
    }

    /// The settings for connections to the nodes. Each of the client's `lanes` has one connection to each node.
    public struct Connection: Sendable {
        /// The timeout for establishing a connection, including TLS and authentication. Defaults to 1 s.
        public var timeout: Duration = .seconds(1)
        /// The backoff for reconnecting to a node that is down. By default, the delay is at most 20 ms after the first
        /// failure, and grows to at most 1 s.
        ///
        /// Half of each delay is fixed, and the other half is random. Raise the cap if you have so many clients that
        /// their connection attempts would overload a restarted node.
        public var reconnect = Retry(base: .milliseconds(20), cap: .seconds(1))
        /// How long a node may leave requests unanswered before the client reconnects. The limit grows while the node
        /// is slow.
        package var longestSilence: Duration = .seconds(5)
        /// How many requests for new locks may be unanswered at one node.
        ///
        /// Extensions have four times this capacity, so new requests never crowd them out. The limit also bounds the
        /// memory that a frozen node costs.
        package var requestLimit: Int = 4096
        /// The client's name in the server's `CLIENT LIST`. It must be 1 to 128 ASCII characters without spaces, and
        /// defaults to `redlock`.
        ///
        /// Use the same name in every process of a service, because the name is also the `client` label of the metrics.
        ///
        /// The client appends its values of the settings that all clients must share. `redlock doctor` reads them to
        /// detect a misconfigured client.
        public var clientName: String = "redlock"

        /// Creates the default connection settings.
        public init() {}
    }
}
