extension Redlock {
    /// Whether a lock is held by one holder alone, as for a writer, or shared, as for readers.
    public enum LockMode: Sendable, Hashable {
        /// No other holder has the lock at the same time, in either mode.
        case exclusive
        /// Other holders may have the lock at the same time, if all of them share it. Use it for work that only reads.
        case shared
    }
}
