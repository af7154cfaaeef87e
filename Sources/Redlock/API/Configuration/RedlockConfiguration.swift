import RedlockCore
import RedlockNode

/// The settings of a ``Redlock`` client. Everything but the nodes has a default.
///
/// Clients that share locks must agree on some of these: see <doc:ChoosingSettings#Settings-that-all-clients-share>.
/// That page also says when to change a default.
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
///
/// ### Deprecated
///
/// - ``retry-swift.property``
/// - ``useKeys(of:)``
/// - ``OtherLibrary``
public struct RedlockConfiguration: Sendable {
    /// The nodes that vote on locks: independent Redis or Valkey servers, or primaries that fail over. There may be up
    /// to 32.
    ///
    /// <doc:YourRedis> says which URL to write.
    public var nodes: [Node]

    /// The text that is put before each resource name to form its key on the nodes: at most 1024 bytes.
    ///
    /// The prefix is empty by default, as in most Redlock libraries. <doc:Comparison> lists those that use one.
    ///
    /// If all nodes are Clusters without voters, an empty prefix stands for `{redlock}`, because their keys need a hash tag.
    /// With voters it stays empty, so `{redlock}` would lock other keys.
    public var keyPrefix: String = ""

    /// How much faster one machine's clock may run than another's, as a fraction. 0.01 (1 %) by default, at most 0.5.
    ///
    /// The validity of each lease is its ttl minus a drift allowance: this fraction of the ttl, plus 2 ms, plus a
    /// thirteenth of the ttl. The thirteenth covers clocks that chrony slews, so slewing needs no larger factor.
    public var driftFactor: Double = 0.01

    /// The longest ttl that a lease may have. 60 s by default; from 10 ms to a day.
    ///
    /// This value decides the length of [the quarantine](<doc:Pauses#The-quarantine>), in which a restarted node's votes are
    /// ignored. So keep the value small, and extend leases for longer work.
    public var maxTTL: Duration = .seconds(60)

    /// Whether to ignore the votes of a node that has just started, until its locks must have expired. On by default.
    ///
    /// A restarted node may have forgotten a lock that is still held. If its vote counted, two clients could hold that
    /// lock. No persistence rules that out, so a client without the quarantine logs a warning. To let brand-new nodes
    /// vote at once, run `redlock admit` instead. A node whose clock is stepped forward has its votes delayed or
    /// ignored in any case. For a development server, add `?throwaway=true` to its URL.
    public var quarantinesRestartedNodes: Bool = true

    /// Declares that the nodes' addresses fail over to replicas, as those of managed services do. Nil by default.
    ///
    /// The value is the longest time for which an address may still lead some clients to the former primary after it has
    /// led another to the new one, such as the lifetime of its DNS record. It has the same effect as `?failover=` in each
    /// URL that lacks it. No client can check this value, and one that is too short can give a lock to two holders.
    /// URLs that list three or more Sentinels or Cluster nodes need none, and ignore it.
    public var failover: Duration?

    /// How long `acquire` and `withLock` wait for a lock, unless the call passes its own `waiting`. 10 s by default.
    ///
    /// Keep it plus the body within 80 % of your request timeout (<doc:TakingLocks#Waiting>). Otherwise an overloaded lock always
    /// goes to the call that is about to be cancelled, and hardly any body finishes.
    public var waiting: Duration = .seconds(10)

    /// How long a call waits for the end of an outage, in which too few nodes can vote. By default (nil), an outage has
    /// no limit of its own, and counts towards ``waiting``.
    ///
    /// If this is set, each outage may last this long, and ``waiting`` limits only the time spent waiting for other
    /// holders. `tryAcquire` and `withLockIfAvailable` then wait for the nodes too, but never for a holder. `lead`
    /// waits for both forever.
    ///
    /// With `.zero`, calls throw `unreachable` at once during an outage. A new client still has ``Connection/timeout``
    /// to connect, and a broken connection is first re-established.
    public var waitingForNodes: Duration?

    /// Whether calls keep waiting for a lock after their `ServiceGroup` has begun to shut down. Off by default: waiting
    /// calls then throw `cancelled` at once, so that the service ends soon. Calls in the run of a job wait in any case.
    ///
    /// Turn this on for a service that must not refuse requests while a new version replaces it. The group's
    /// `maximumGracefulShutdownDuration` then ends the waits, so keep ``waiting`` shorter than that. `lead` always
    /// stops.
    public var waitsThroughShutdown: Bool = false

    /// Whether `withLock` returns only after a quorum of the nodes has confirmed the release. On by default.
    ///
    /// If this is off, `withLock` returns as soon as the release is written to the connections, which saves a round
    /// trip. The client's own next call for the lock is still handled after the release, and
    /// ``Redlock/Redlock/shutdown(grace:)`` still waits for the confirmation. Leave this on if you notify another
    /// process that the lock is free after `withLock` returns, because that process could find the lock still taken.
    public var waitsForRelease: Bool = true

    /// How long one attempt to acquire or extend a lock may take. 500 ms by default, and capped at half of the lease's
    /// ttl.
    ///
    /// An attempt ends as soon as a quorum has answered, so the timeout matters only if most nodes are slow.
    public var attemptTimeout: Duration = .milliseconds(500)

    /// The backoff between attempts while too few nodes answer, or while the client cannot use a lock's wait queue.
    package var backoff = Retry()

    /// The timeout, the reconnection backoff and the client name of the connections to the nodes.
    public var connection = Connection()

    /// Whether leases have a ``Redlock/Lease/fencingToken``, unless a call's options say otherwise. On by default.
    ///
    /// Without fencing tokens, the nodes do less work for each lock.
    public var fencing: Bool = true

    /// Whether the client may run Lua scripts on the nodes. On by default.
    ///
    /// Turn this off only if the client's ACL user may not run `EVAL` and `SCRIPT LOAD`. Every node must then be Valkey
    /// 8.1 or Redis 8.4, or later, and ``fencing`` must be off too. <doc:ChoosingSettings> lists what else needs
    /// scripts. A client never falls back to this mode by itself, because it would silently lose its fencing tokens.
    public var usesScripts: Bool = true

    /// The name that operators see as the holder of this client's locks. By default, it is the host and the process id.
    ///
    /// Set it to nil to store no name. See ``Redlock/HolderName``.
    public var holderName: HolderName? = .process()

    /// How many quorum coordinators share this client's locks, each on an event loop. 1 by default, at most 64.
    ///
    /// One coordinator serves tens of thousands of locks per second. Each has its own connection to every node. A
    /// process has at most as many of the library's threads as it has cores, or 8 if that is more, and further
    /// coordinators share them.
    public var lanes: Int = 1

    /// Creates a configuration with the default settings from the URLs of the nodes.
    public init(nodes urls: [String]) {
        self.init(nodes: urls.map(Node.init(url:)))
    }

    /// Creates a configuration with the default settings for the given nodes.
    @_disfavoredOverload  // so that an empty list is not ambiguous
    public init(nodes: [Node]) {
        self.nodes = nodes
    }

    /// An exponential backoff: each delay is random, and its upper bound doubles with every failure.
    public struct Retry: Sendable {
        /// The longest delay after the first failure. 1 ms by default.
        public var base: Duration
        /// The longest delay after any number of failures. 200 ms by default.
        public var cap: Duration

        /// Creates a backoff. The defaults are those that the client uses between attempts to acquire a lock.
        public init(base: Duration = .milliseconds(1), cap: Duration = .milliseconds(200)) {
            self.base = base
            self.cap = cap
        }
    }

    /// The settings of the connections to the nodes. Each of the client's `lanes` has one connection to each node.
    public struct Connection: Sendable {
        /// How long establishing a connection may take, including TLS and login. 1 s by default.
        public var timeout: Duration = .seconds(1)
        /// The backoff before the client reconnects to a node that is down. By default, at most 20 ms after the first
        /// failure, and at most 1 s after many.
        ///
        /// Half of each delay is fixed, and the other half random. Raise the cap if so many clients share the nodes
        /// that their connection attempts would overload a restarted node.
        public var reconnect = Retry(base: .milliseconds(20), cap: .seconds(1))
        /// How long a node may leave requests unanswered before the client reconnects. The limit grows while the node
        /// is slow.
        package var longestSilence: Duration = .seconds(5)
        /// How many requests for new locks may be unanswered at one node.
        ///
        /// Extensions have four times this capacity, so new requests never crowd them out. The limit also bounds the
        /// memory that a frozen node costs.
        package var requestLimit: Int = 4096
        /// The client's name in the server's `CLIENT LIST`: 1 to 128 ASCII characters without spaces. `redlock` by
        /// default.
        ///
        /// The client appends the settings that all clients must share, so that `redlock doctor` can find a client that
        /// differs.
        ///
        /// The name is also the label `client` of the metrics, so use the same one in all processes of a service.
        public var clientName: String = "redlock"

        /// Creates the default connection settings.
        public init() {}
    }
}
