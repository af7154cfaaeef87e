/// Exponential backoff with full jitter, for retrying attempts and connections.
///
/// With equal delays, competing clients would split the votes again and again.
package struct RetrySchedule: Hashable, Sendable {
    /// The upper bound of the delay after the first failure. It doubles with each further failure.
    package let base: Nanoseconds
    /// The upper bound of the delay after any number of failures.
    package let cap: Nanoseconds

    /// Creates a backoff schedule. `base` and `cap` are raised to at least a microsecond, because a delay of zero
    /// would retry in a busy loop.
    package init(base: Nanoseconds = .milliseconds(1), cap: Nanoseconds = .milliseconds(200)) {
        self.base = max(base, Nanoseconds(1_000))
        self.cap = max(cap, Nanoseconds(1_000))
    }

    /// A random delay before the next retry.
    ///
    /// - Parameter left: the time until the caller's deadline, which no delay exceeds.
    /// - Returns: nil if less than `base` is left, so that the caller should give up.
    package func delay(afterFailures failures: Int, within left: Nanoseconds = Nanoseconds(.max), random: UInt64) -> Nanoseconds? {
        guard left >= max(base, Nanoseconds(1)) else { return nil }
        let bound = min(longest(afterFailures: failures), left)
        return bound.randomPart(using: random)
    }

    /// A random delay before reconnecting. It is at least half of the upper bound ("equal jitter"), so that a node that
    /// refuses connections at once is not dialed in a busy loop.
    package func steadyDelay(afterFailures failures: Int, random: UInt64) -> Nanoseconds {
        let longest = longest(afterFailures: failures)
        return longest / 2 + (delay(afterFailures: failures, random: random) ?? longest) / 2
    }

    private func longest(afterFailures failures: Int) -> Nanoseconds {
        let doublings = min(max(failures - 1, 0), 40)
        return min(base.doubled(times: doublings), cap)
    }
}

extension Nanoseconds {
    /// This span multiplied by 2 to the power of `times`, which must be below 63.
    func doubled(times: Int) -> Nanoseconds { self * (Int64(1) << Int64(times)) }

    /// A span between zero and this one, both included, chosen by `random`. Zero if this span is negative.
    func randomPart(using random: UInt64) -> Nanoseconds {
        Nanoseconds(Int64(random % (UInt64(max(count, 0)) + 1)))
    }
}

/// A small seeded pseudo-random generator (SplitMix64) for spreading retries.
///
/// The output is predictable, so it must never be used for lock tokens.
package struct Jitter: Hashable, Sendable {
    package var state: UInt64

    package init(seed: UInt64) { state = seed }

    package mutating func next() -> UInt64 {
        state &+= 0x9E37_79B9_7F4A_7C15
        var z = state
        z = (z ^ (z >> 30)) &* 0xBF58_476D_1CE4_E5B9
        z = (z ^ (z >> 27)) &* 0x94D0_49BB_1331_11EB
        return z ^ (z >> 31)
    }
}
