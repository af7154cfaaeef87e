/// What a client has done since it was made.
public struct RedlockStatistics: Sendable, Hashable {
    /// Locks that were granted.
    public internal(set) var granted: UInt64 = 0
    /// Locks whose fencing token needed a second round trip, because the nodes proposed different numbers.
    ///
    /// They are rare. Many of them mean that a client's clock is wrong by more than a second, or by
    /// more than a quarter of ``RedlockConfiguration/maxTTL`` if that is less.
    public internal(set) var raised: UInt64 = 0
    /// Extensions that succeeded.
    public internal(set) var extended: UInt64 = 0
    /// Extensions that failed. The leases stayed valid until their old end.
    public internal(set) var failedExtensions: UInt64 = 0
    /// Leases that ended without a release.
    public internal(set) var lost: UInt64 = 0

    init() {}

    static func + (a: Self, b: Self) -> Self {
        var sum = a
        sum.granted += b.granted
        sum.raised += b.raised
        sum.extended += b.extended
        sum.failedExtensions += b.failedExtensions
        sum.lost += b.lost
        return sum
    }
}
