extension Redlock {
    /// The mode in which a read-write lock is held: exclusive for a writer, or shared for readers.
    public enum LockMode: Sendable, Hashable {
        /// Nobody else can hold the lock at the same time, in either mode.
        case exclusive
        /// Other holders can hold the lock at the same time, as long as they are all in shared mode. Use this mode for
        /// read-only work.
        case shared
    }
}
