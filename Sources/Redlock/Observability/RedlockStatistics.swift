/// Counts of a client's grants, extensions and losses since it was created, as ``Redlock/Redlock/statistics`` returns
/// them.
public struct RedlockStatistics: Sendable, Hashable {
    /// The number of locks that were granted. A call for several resources counts once for each lock.
    public internal(set) var granted: UInt64 = 0
    /// The number of times a fencing token needed a second round trip, because the nodes proposed different numbers.
    ///
    /// This is rare. A high count means that a client's clock is wrong by more than a second, or by more than a quarter
    /// of ``RedlockConfiguration/maxTTL`` if that is less.
    public internal(set) var raised: UInt64 = 0
    /// The number of lease extensions that succeeded.
    public internal(set) var extended: UInt64 = 0
    /// The number of lease extensions that failed. Such a lease stays valid until its previous end, unless the nodes
    /// refused it because the lock was taken away.
    public internal(set) var failedExtensions: UInt64 = 0
    /// The number of leases whose holder was told to stop, for any ``Redlock/Redlock/LeaseLoss``, even if it then released
    /// the lease in time.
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
