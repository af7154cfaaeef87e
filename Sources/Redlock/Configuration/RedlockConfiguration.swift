import RedlockCore
import RedlockNode

/// The settings of a ``Redlock`` client. Everything but the nodes has a default.
///
/// Clients that share locks must have the same ``nodes``, ``keyPrefix``, ``maxTTL``, ``driftFactor`` and ``quarantinesRestartedNodes``:
/// see <doc:Guarantees>.
/// <doc:ChoosingSettings> says which settings are worth a look.
public struct RedlockConfiguration: Sendable {
    /// The nodes: independent Redis or Valkey servers without failover. 3 or 5 are usual; at most 32.
    ///
    /// ``Node/init(url:)`` lists the forms of a URL.
    public var nodes: [Node]

    /// Added before each resource name to make its key on the nodes. Empty by default, as in most Redlock libraries. <doc:RightLock>
    /// lists the others.
    public var keyPrefix: String = ""

    /// How much faster one clock may run than another, as a fraction. 0.01 by default, at most 0.5.
    ///
    /// This part of the ttl, plus 2 ms, is subtracted from the validity of each lease. So is a thirteenth of the ttl, for clocks that chrony
    /// slews, which therefore needs no larger factor.
    public var driftFactor: Double = 0.01

    /// The longest ttl that a lease may have. 60 s by default, at most a day.
    ///
    /// The votes of a restarted node are ignored for this long. So keep it small, and extend leases instead.
    public var maxTTL: Duration = .seconds(60)

    /// Whether to ignore the votes of nodes that started less than ``maxTTL`` ago. On by default.
    ///
    /// A restarted node may have forgotten a lock that is still held. If its vote counted, two clients could hold that lock.
    /// Turn this off only if all nodes save every write (`appendfsync always`). New nodes don't need it: run `redlock admit`, and their
    /// votes count at once. A node whose clock jumps forward is ignored in any case.
    public var quarantinesRestartedNodes: Bool = true

    /// How long `acquire` and `withLock` wait for a lock if the call does not say. 10 s by default.
    public var waiting: Duration = .seconds(10)

    /// How long `acquire` and `withLock` go on while too few nodes can vote. By default (nil), as long as they wait for another holder.
    ///
    /// With `.zero`, they throw `unreachable` at once if no lock can be taken anyway. A client that has just been made still has
    /// ``Connection/timeout`` to connect, and a connection that breaks is first made anew.
    ///
    /// If this is set, ``waiting`` limits only how long they wait for other holders: the time of an outage does not count. `tryAcquire` and
    /// `withLockIfAvailable` then wait for nodes, too, but never for a holder. `lead` waits for both forever.
    public var waitingForNodes: Duration?

    /// Whether calls go on waiting for a lock when the `ServiceGroup` around them begins to shut down. Off by default: they then throw
    /// `cancelled` at once, so the service ends soon.
    ///
    /// Turn this on for services whose requests must not be refused while a new version takes their place. The group's
    /// `maximumGracefulShutdownDuration` then ends the waits. Keep ``waiting`` shorter than that. It does not apply to `lead`.
    public var waitsThroughShutdown: Bool = false

    /// Whether `withLock` returns only when a majority of the nodes has confirmed the release. On by default.
    ///
    /// If it is off, `withLock` returns as soon as the release is written, which saves a round trip. This client still sees its own order: its
    /// next call for the lock finds it free. ``Redlock/Redlock/shutdown(grace:)`` waits until the nodes have confirmed. Don't turn this off if you tell
    /// another process that it is its turn after `withLock` has returned, because it may find the lock still taken.
    public var waitsForRelease: Bool = true

    /// How long one attempt to take or extend a lock may take. 500 ms by default, and never more than half of the ttl.
    ///
    /// An attempt ends as soon as a quorum has answered, so this matters only if most nodes are slow.
    public var attemptTimeout: Duration = .milliseconds(500)

    /// The waits between attempts, if the client cannot stand in line for a lock.
    package var backoff = Retry()

    /// The connections to the nodes.
    public var connection = Connection()

    /// Whether leases have a fencing token, if the call does not say. On by default. See ``Redlock/Lease/fencingToken``.
    ///
    /// Without fencing tokens, the nodes do less work for each lock.
    public var fencing: Bool = true

    /// Whether the client may run Lua scripts on the nodes. On by default.
    ///
    /// Turn this off only if the nodes' user is not allowed to: no `EVAL`, no `SCRIPT LOAD`. Every node must then be Valkey 8.1 or
    /// Redis 8.4, or later, and ``fencing`` must be off too. <doc:ChoosingSettings> says what else does not work.
    /// Clients never turn it off by themselves, because they would silently lose their fencing tokens.
    public var usesScripts: Bool = true

    /// The name that operators see as the holder of this client's locks. None by default. See ``Redlock/HolderName``.
    public var holderName: HolderName?

    /// How many event loops this client uses. 1 by default, at most 64. Each has its own connection to every node. With more than 8, and more
    /// than the machine has cores, some share a thread.
    ///
    /// One event loop serves tens of thousands of locks per second.
    public var lanes: Int = 1

    /// Makes a configuration with defaults for everything but the URLs of the nodes.
    public init(nodes urls: [String]) {
        self.init(nodes: urls.map(Node.init(url:)))
    }

    /// Makes a configuration with defaults for everything but the nodes.
    @_disfavoredOverload  // so that an empty list is not ambiguous
    public init(nodes: [Node]) {
        self.nodes = nodes
    }

    /// The waits between attempts while too few nodes answer, or while they do not let this client stand in line.
    ///
    /// Each is random, and the longest possible wait doubles with every failure.
    public struct Retry: Sendable {
        /// The longest possible wait after the first failure. 1 ms by default.
        public var base: Duration
        /// The longest possible wait after any number of failures. 200 ms by default.
        public var cap: Duration

        /// Makes waits. The defaults are those for locks.
        public init(base: Duration = .milliseconds(1), cap: Duration = .milliseconds(200)) {
            self.base = base
            self.cap = cap
        }
    }

    /// Settings of the connections. There is one for each node and lane.
    public struct Connection: Sendable {
        /// How long connecting may take, with TLS and login. 1 s by default.
        public var timeout: Duration = .seconds(1)
        /// The waits before the client connects again to a node that is down. At most 20 ms after the first failure and 1 s after many, by
        /// default.
        ///
        /// Half of each wait is fixed. Raise the cap if so many clients share the nodes that their attempts would keep a restarted node
        /// busy.
        public var reconnect = Retry(base: .milliseconds(20), cap: .seconds(1))
        /// How long a node may leave requests unanswered before the client reconnects. Longer while it is slow.
        package var longestSilence: Duration = .seconds(5)
        /// How many requests for new locks may wait for one node.
        ///
        /// Up to four times as many extensions may wait, so new requests never crowd them out. This limits the memory that a frozen
        /// node costs to a few MiB, plus the lengths of the keys.
        package var requestLimit: Int = 4096
        /// The client's name in the server's `CLIENT LIST`, without spaces. `redlock` by default.
        ///
        /// The client adds the settings that all clients must share, so that `redlock doctor` can find a client that differs.
        public var clientName: String = "redlock"

        /// The defaults.
        public init() {}
    }
}
