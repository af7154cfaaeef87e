import RedlockCore

/// Makes lock tokens from the operating system's entropy. One system call is enough for up to sixteen tokens.
///
/// A block lasts for one tick of the lane. If it lasted longer, a virtual machine that is copied would have tokens in its memory
/// that its copies have too. Belongs to one lane.
struct TokenSource {
    // getentropy gives 256 bytes at once.
    private static let blockSize = 16

    private let entropy: @Sendable (UnsafeMutableRawBufferPointer) -> Void
    private var words = [UInt64](repeating: 0, count: 2 * blockSize)
    /// How many tokens of the block are left.
    private var left = 0
    /// How many tokens this tick has used, and so how many the next one may need.
    private var used = 0
    private var expected = 1

    init(_ entropy: @escaping @Sendable (UnsafeMutableRawBufferPointer) -> Void) { self.entropy = entropy }

    mutating func next() -> LockToken {
        if left == 0 { refill() }
        left -= 1
        used += 1
        return LockToken(high: words[2 * left], low: words[2 * left + 1])
    }

    /// Forgets what the tick has not used.
    mutating func endTick() {
        guard used > 0 else { return }
        expected = min(used, Self.blockSize)
        (left, used) = (0, 0)
    }

    private mutating func refill() {
        left = used < expected ? expected - used : Self.blockSize
        words.withUnsafeMutableBytes { entropy(UnsafeMutableRawBufferPointer(rebasing: $0[..<(16 * left)])) }
    }
}
