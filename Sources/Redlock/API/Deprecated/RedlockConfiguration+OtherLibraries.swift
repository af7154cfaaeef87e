extension RedlockConfiguration {
    /// Another lock library that uses a compatible key format. Its clients and this library's clients exclude each
    /// other if they use the same nodes and keys.
    ///
    /// See <doc:Comparison> for what else to check when you mix libraries.
    @available(*, deprecated, message: "set keyPrefix, which is empty for most libraries, and redlock: for pottery and RedLock.net")
    public struct OtherLibrary: Sendable, Hashable {
        let keyPrefix: String

        /// The key format of node-redlock for JavaScript.
        public static let nodeRedlock = OtherLibrary(keyPrefix: "")
        /// The key format of pottery for Python.
        public static let pottery = OtherLibrary(keyPrefix: "redlock:")
        /// The key format of `redis.Redis.lock` in redis-py. That lock uses a single server, which must be your only
        /// node.
        public static let redisPy = OtherLibrary(keyPrefix: "")
        /// The key format of redlock-py for Python.
        public static let redlockPy = OtherLibrary(keyPrefix: "")
        /// The key format of redlock-rb for Ruby.
        public static let redlockRb = OtherLibrary(keyPrefix: "")
        /// The default key format of RedLock.net for .NET.
        public static let redLockNet = OtherLibrary(keyPrefix: "redlock:")
        /// The key format of redsync for Go.
        public static let redsync = OtherLibrary(keyPrefix: "")
    }

    /// Sets ``keyPrefix`` so that this client uses the same keys as another library.
    @available(*, deprecated, message: "set keyPrefix, which is empty for most libraries, and redlock: for pottery and RedLock.net")
    public mutating func useKeys(of library: OtherLibrary) {
        keyPrefix = library.keyPrefix
    }
}
