/// A server process's `evicted_keys`, with what is needed to compare two readings of it.
struct EvictionCount: Hashable, Sendable {
    /// The count before a server process has done anything.
    static let initial = EvictionCount(keys: 0, reset: 0, mayEvict: false)

    var keys: Int64
    /// A number that tells the latest `CONFIG RESETSTAT` from most earlier ones; 0 if there was none.
    var reset: Int64
    /// Whether the server's settings let it evict keys.
    var mayEvict: Bool

    /// Whether the server may have evicted keys between two readings. A reset may hide evictions, but only on a server that can evict.
    func mayHaveEvicted(since earlier: EvictionCount) -> Bool {
        keys != earlier.keys || (reset != earlier.reset && (mayEvict || earlier.mayEvict))
    }
}
