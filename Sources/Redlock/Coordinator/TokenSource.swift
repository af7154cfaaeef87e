import RedlockCore

/// Makes lock tokens from the operating system's entropy. One system call is enough for up to sixteen tokens.
///
/// Unused tokens are discarded whenever the coordinator finishes a batch of events. If they were kept, clones
/// of a virtual machine would use the same tokens.
struct TokenSource {
    /// How many tokens fit into the 256 bytes that one call of `getentropy` returns at most.
    private static let blockSize = 16

    private let entropy: @Sendable (UnsafeMutableRawBufferPointer) -> Void
    private var words = [UInt64](repeating: 0, count: 2 * blockSize)
    /// How many of the random lock tokens that were last fetched from the operating system are still unused.
    private var remaining = 0
    /// How many lock tokens the coordinator has used in its current batch of events.
    private var used = 0
    /// How many lock tokens the coordinator used in the last batch of events that needed any. Only that many are
    /// fetched at first for the next batch, because entropy costs time by the byte.
    private var expected = 1

    init(_ entropy: @escaping @Sendable (UnsafeMutableRawBufferPointer) -> Void) { self.entropy = entropy }

    mutating func next() -> LockToken {
        if remaining == 0 { refill() }
        remaining -= 1
        used += 1
        return LockToken(high: words[2 * remaining], low: words[2 * remaining + 1])
    }

    /// Discards the unused random lock tokens when the coordinator has finished a batch of events.
    mutating func endTick() {
        guard used > 0 else { return }
        expected = min(used, Self.blockSize)
        remaining = 0
        used = 0
    }

    private mutating func refill() {
        remaining = used < expected ? expected - used : Self.blockSize
        words.withUnsafeMutableBytes { entropy(UnsafeMutableRawBufferPointer(rebasing: $0[..<(16 * remaining)])) }
    }
}
