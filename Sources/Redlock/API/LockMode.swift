extension Redlock {
    /// Whether a client has a lock alone.
    public enum LockMode: Sendable, Hashable {
        /// Nobody else holds the lock, in either mode.
        case exclusive
        /// Others may hold the lock too, if all of them share it. Use it for work that only reads.
        case shared
    }
}
