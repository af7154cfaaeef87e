/// The numbers of grants, renewals and losses since a client was created, as returned by
/// ``Redlock/Redlock/statistics``.
public struct RedlockStatistics: Sendable, Hashable {
    /// The number of locks that were granted. A multi-resource call counts once for each resource.
    public internal(set) var granted: UInt64 = 0
    /// The number of times that a fencing token needed a second round trip, because the nodes proposed different
    /// values.
    ///
    /// This is rare. A high count means that a client's clock is off by more than one second, or by more than a quarter
    /// of ``RedlockConfiguration/maxTTL`` if that is less.
    public internal(set) var raised: UInt64 = 0
    /// The number of successful lease renewals.
    public internal(set) var extended: UInt64 = 0
    /// The number of failed lease renewals. After a failed renewal, the lease remains valid until its previous
    /// expiration time, unless the nodes rejected the renewal because the lock had been removed.
    public internal(set) var failedExtensions: UInt64 = 0
    /// The number of leases whose holder was signaled to stop, for any ``Redlock/Redlock/LeaseLoss``, or whose release
    /// showed that the lock was gone. Each lease counts once, even if its holder stopped and released it in time.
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
