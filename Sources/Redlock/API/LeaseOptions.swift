extension Redlock {
    /// Options for one call: how its lease is extended, fenced and released.
    ///
    /// ## Topics
    ///
    /// ### Common options
    ///
    /// - ``extending``
    /// - ``manual``
    /// - ``reentrant-swift.type.property``
    /// - ``extending(atLeast:)``
    /// - ``init(extendsItself:maximumHold:safetyMargin:fencing:atLeast:waitingForNodes:waitsForRelease:reentrant:)``
    ///
    /// ### Acquiring
    ///
    /// - ``fencing``
    /// - ``waitingForNodes``
    /// - ``reentrant-swift.property``
    ///
    /// ### Holding
    ///
    /// - ``extendsItself``
    /// - ``maximumHold``
    /// - ``safetyMargin``
    ///
    /// ### Releasing
    ///
    /// - ``atLeast``
    /// - ``waitsForRelease``
    public struct LeaseOptions: Sendable, Hashable {
        /// Whether the lease is extended automatically, every third of its ttl, until it is released.
        public var extendsItself: Bool
        /// How long after the grant the lease may still extend itself. By default (nil), there is no limit.
        ///
        /// The holder is told to stop when the last extension runs out, which can be almost one ttl after this limit.
        public var maximumHold: Duration?
        /// How long before the end of the lease its holder is told to stop. By default (nil), a tenth of the ttl.
        ///
        /// Make it as long as your code needs to stop. It must be shorter than the lease's validity, which is the ttl
        /// minus the drift allowance.
        public var safetyMargin: Duration?
        /// Whether the lease has a fencing token. By default (nil), ``RedlockConfiguration/fencing`` decides.
        public var fencing: Bool?

        /// How long after the grant the lock stays taken, even if it is released sooner. By default (nil), a release
        /// frees the lock at once.
        ///
        /// A release does not wait for the time to pass: the nodes keep the key. For an exclusive lock, the time may be
        /// hours or days, whatever `maxTTL` is. For a shared lock, it can be at most `maxTTL`.
        ///
        /// If the process dies or loses the lease before the release, the lock stays taken for this time or for
        /// `maxTTL`, whichever is shorter: a shorter ttl is raised to that. <doc:EdgeCases#Cooldowns> says what else can make
        /// the nodes forget the lock.
        public var atLeast: Duration?

        /// How long the call waits for the end of an outage, in which too few nodes can vote. By default (nil),
        /// ``RedlockConfiguration/waitingForNodes`` decides.
        ///
        /// `lead` ignores this option, and waits for the nodes forever.
        public var waitingForNodes: Duration?

        /// Whether `withLock` returns only after a quorum has confirmed the release. By default (nil),
        /// ``RedlockConfiguration/waitsForRelease`` decides.
        public var waitsForRelease: Bool?

        /// Whether a call may reuse the lease of an enclosing `withLock` that already holds the same lock.
        ///
        /// This applies to calls with a body and a single resource. It is off by default, and a nested `withLock` then
        /// throws `nested`, because it would wait for itself forever.
        ///
        /// The lock is released when all bodies have ended. Nested calls that run concurrently share the lease, and do
        /// not exclude each other. If the lease has ended, the inner call throws `lost` without running its body.
        ///
        /// The lease keeps the outer call's ttl and options. If the inner call's options ask for more, a warning is logged.
        public var reentrant: Bool

        /// Creates lease options. Each parameter sets the property of the same name.
        public init(
            extendsItself: Bool, maximumHold: Duration? = nil, safetyMargin: Duration? = nil, fencing: Bool? = nil,
            atLeast: Duration? = nil, waitingForNodes: Duration? = nil, waitsForRelease: Bool? = nil, reentrant: Bool = false
        ) {
            self.extendsItself = extendsItself
            self.maximumHold = maximumHold
            self.safetyMargin = safetyMargin
            self.fencing = fencing
            self.atLeast = atLeast
            self.waitingForNodes = waitingForNodes
            self.waitsForRelease = waitsForRelease
            self.reentrant = reentrant
        }
    }
}

extension LeaseOptions {
    /// Options for a lease that you extend yourself, with ``Lease/extend(to:)``. A lease on several resources extends
    /// itself even with these options.
    public static let manual = LeaseOptions(extendsItself: false)
    /// Options for a lease that extends itself until it is released.
    public static let extending = LeaseOptions(extendsItself: true)
    /// Options for a `withLock` that may reuse the lease of an enclosing one: see ``reentrant-swift.property``. A new
    /// lease extends itself.
    public static let reentrant = LeaseOptions(extendsItself: true, reentrant: true)
    /// The default options of `acquire` and `tryAcquire` for a single lock or permit: manual if the caller gave a ttl.
    static func usual(ttl: Duration?) -> LeaseOptions { ttl == nil ? .extending : .manual }

    /// Options for a lease that extends itself, and whose lock stays taken for a minimum time even if it is released
    /// sooner.
    ///
    /// Use them for a job that must run once, although many machines start it at the same time by their own clocks.
    ///
    /// - Parameter atLeast: How long after the grant the lock stays taken: see ``atLeast``.
    public static func extending(atLeast: Duration) -> LeaseOptions { LeaseOptions(extendsItself: true, atLeast: atLeast) }
}
