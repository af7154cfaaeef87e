import RedlockCore

/// Makes lock tokens from the operating system's entropy. One system call is enough for up to sixteen tokens.
///
/// Unused tokens are discarded at the end of each tick. If they were kept, clones of a virtual machine would use the
/// same tokens.
struct TokenSource {
    /// How many tokens fit into the 256 bytes that one call of `getentropy` returns at most.
    private static let blockSize = 16

    private let entropy: @Sendable (UnsafeMutableRawBufferPointer) -> Void
    private var words = [UInt64](repeating: 0, count: 2 * blockSize)
    /// How many of the fetched tokens are still unused.
    private var remaining = 0
    /// How many tokens the current tick has used.
    private var used = 0
    /// How many tokens the last tick used that needed any. The next tick first fetches only that many, because entropy
    /// costs time by the byte.
    private var expected = 1

    init(_ entropy: @escaping @Sendable (UnsafeMutableRawBufferPointer) -> Void) { self.entropy = entropy }

    mutating func next() -> LockToken {
        if remaining == 0 { refill() }
        remaining -= 1
        used += 1
        return LockToken(high: words[2 * remaining], low: words[2 * remaining + 1])
    }

    /// Discards the unused tokens.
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
