/// When to try again after a failed attempt. Each wait is random, and the longest possible one doubles.
///
/// With equal waits, clients would split the votes again and again.
package struct RetrySchedule: Hashable, Sendable {
    /// The longest possible wait after the first failure.
    package let base: Nanoseconds
    /// The longest possible wait after any number of failures.
    package let cap: Nanoseconds

    /// At least a microsecond each, because a delay of zero would retry in a tight loop.
    package init(base: Nanoseconds = .milliseconds(1), cap: Nanoseconds = .milliseconds(200)) {
        self.base = max(base, Nanoseconds(1_000))
        self.cap = max(cap, Nanoseconds(1_000))
    }

    /// A random wait for this number of failures.
    ///
    /// - Parameter left: the time left for trying; no wait is longer. Nil is returned if less than `base` is left.
    package func delay(afterFailures failures: Int, within left: Nanoseconds = Nanoseconds(.max), random: UInt64) -> Nanoseconds? {
        guard left >= max(base, Nanoseconds(1)) else { return nil }
        let bound = max(min(longest(afterFailures: failures), left).count, 0)
        return Nanoseconds(Int64(random % (UInt64(bound) + 1)))
    }

    /// The same for connections. Half of the longest wait is fixed, so that a node that refuses at once is not asked in a tight loop.
    package func steadyDelay(afterFailures failures: Int, random: UInt64) -> Nanoseconds {
        let longest = longest(afterFailures: failures)
        return longest / 2 + (delay(afterFailures: failures, random: random) ?? longest) / 2
    }

    private func longest(afterFailures failures: Int) -> Nanoseconds {
        min(base * (Int64(1) << Int64(min(max(failures - 1, 0), 40))), cap)
    }
}

/// A small pseudo-random sequence (SplitMix64), seeded from outside.
///
/// Good enough to spread retries. Never use it for tokens.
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
