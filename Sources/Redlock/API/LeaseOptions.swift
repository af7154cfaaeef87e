extension Redlock {
    /// How one lease is kept. By default, it extends itself. Only if `acquire` or `tryAcquire` gets a `ttl` for a single lock or permit,
    /// the caller extends it.
    public struct LeaseOptions: Sendable, Hashable {
        /// Whether the lease extends itself until it is released. It does so every third of its ttl.
        public var extendsItself: Bool
        /// How long after the grant the lease may still extend itself; nil, the default, for no limit.
        ///
        /// The holder is told to stop when the last extension runs out. That can be almost one ttl later.
        public var maximumHold: Duration?
        /// How long before the end of the lease its holder is told to stop; nil, the default, for a tenth of the ttl.
        ///
        /// Make it as long as your code needs to stop, and shorter than the ttl.
        public var safetyMargin: Duration?
        /// Whether the lease has a fencing token; nil, the default, for ``RedlockConfiguration/fencing``.
        public var fencing: Bool?

        /// How long the lock stays taken after it was granted, even if it is released sooner. By default (nil), a release frees
        /// it at once.
        ///
        /// At most `maxTTL`. The release does not wait for this, and returns at once. If the process ends meanwhile, the nodes keep the lock
        /// for at least as long, counted from the request.
        public var atLeast: Duration?

        /// How long the call goes on while too few nodes can vote; nil, the default, for ``RedlockConfiguration/waitingForNodes``.
        ///
        /// `lead` does not use it, and waits for nodes forever.
        public var waitingForNodes: Duration?

        /// Whether `withLock` returns only when the nodes have confirmed the release; nil, the default, for
        /// ``RedlockConfiguration/waitsForRelease``.
        public var waitsForRelease: Bool?

        /// Whether a call with a body, for one resource, may use the lease of a `withLock` around it that has this lock already. Off by
        /// default: `withLock` then throws `nested`, because it would wait for itself forever.
        ///
        /// The lock is released when both bodies have ended. Nested calls that run at the same time share the lease, and do not exclude each
        /// other. If that lease is over, the inner call throws `lost` and does not run its body.
        public var reentrant: Bool

        /// Makes options.
        public init(
            extendsItself: Bool, maximumHold: Duration? = nil, safetyMargin: Duration? = nil, fencing: Bool? = nil,
            atLeast: Duration? = nil, waitingForNodes: Duration? = nil, waitsForRelease: Bool? = nil, reentrant: Bool = false
        ) {
            self.reentrant = reentrant
            self.waitingForNodes = waitingForNodes
            self.waitsForRelease = waitsForRelease
            self.extendsItself = extendsItself
            self.atLeast = atLeast
            self.maximumHold = maximumHold
            self.safetyMargin = safetyMargin
            self.fencing = fencing
        }
    }
}

extension LeaseOptions {
    /// The caller extends the lease. Leases on several locks extend themselves in any case.
    public static let manual = LeaseOptions(extendsItself: false)
    /// The lease extends itself until it is released.
    public static let extending = LeaseOptions(extendsItself: true)
    /// The lease extends itself, and a `withLock` inside of another one uses its lease: see ``reentrant-swift.property``.
    public static let reentrant = LeaseOptions(extendsItself: true, reentrant: true)
    /// The default for a single lock that is taken by hand.
    static func usual(ttl: Duration?) -> LeaseOptions { ttl == nil ? .extending : .manual }

    /// The lease extends itself, and the lock stays taken for ``atLeast``.
    ///
    /// Use it for jobs that many machines start at the same time by their clocks, and that must run once.
    public static func extending(atLeast: Duration) -> LeaseOptions { LeaseOptions(extendsItself: true, atLeast: atLeast) }
}
