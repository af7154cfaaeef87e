import Redlock
import RedlockCore
import RedlockNode

/// One client's hold on a lock, as far as `redlock watch` has seen it, and the evidence of how it has ended. Pure.
///
/// **Problem.** A key that has been released and one that has expired are both just gone. With a read each second, a
/// client that releases late but in time cannot be told from one that has died.
///
/// **Idea.** A lease ends at least a thirteenth of its ttl before its key does (`DriftBound`). A holder whose key is seen
/// within that *margin* has lost its lease, so its key's end is a loss. A key that is gone before the margin was released.
/// So that the margin does not fall between two reads, the holder gets an *expiry check* of its own just before its key expires.
///
/// **Example.** A lock with a ttl of 13 s is seen with 3 s left, and the next read is 5 s away. If the expiry check finds its key
/// with 0.5 s left, and the next one finds none, the lock has expired. If the expiry check finds none, it has only ended.
struct Tenure: Sendable {
    /// Why a client no longer holds its lock.
    enum Ending: Sendable, Hashable {
        case released
        /// An operator has released the lock by force.
        case forced
        /// The holder has let the lock expire.
        case expired
        /// The holder still extends its key, but on fewer nodes than a quorum.
        case outvoted
        /// The nodes do not tell whether the end was in order.
        case unknown(Doubt)
    }

    enum Doubt: Sendable, Hashable {
        /// The key has gone between two reads, near or after its expiry.
        case late
        /// Too few nodes answered for a while, one has restarted or failed over, or the key has stayed on a minority.
        case nodes
        /// A reader's share has expired, as it also does after a release within `atLeast`.
        case share
        /// The key may have been a reservation for a waiting client that never claimed it.
        case reservation
    }

    /// The span of time in which the nodes were read. Times are measured from the start of `redlock watch`.
    typealias Moment = ClosedRange<Duration>

    let value: [UInt8]
    /// When the holder was first seen.
    let since: Duration
    private(set) var fencingToken: UInt64?
    private(set) var isShare: Bool
    /// When the expiry check is due, unless a sample comes first.
    private(set) var expiryCheckAt: Duration?
    private(set) var seenAt: Moment
    /// The time that the key had left at `seenAt`. Nil if it never expires.
    private var left: Duration?
    /// The most time that the key was seen to have left, which is a lower bound of its ttl.
    private var longest = Duration.zero
    /// Whether the expiry has moved later, and not earlier since. Only a lease does that.
    private var isExtended = false
    /// Whether clients waited for the lock before this one was first seen with it.
    private let hasWaited: Bool
    private var mayHaveBeenErased = false
    /// The latest time at which the holder's keys on a minority expire, as of the first read that found no quorum.
    private var remnantEnd: Duration?
    /// The event of the grant, until it is reported. It waits while the key may be a reservation, which no caller ever holds.
    var unreportedGrant: WatchEvent?

    /// The ttl of a reservation (Protocol.md#reservations), with twice the margin that a node that fails over adds.
    private static let longestReservation = (HandoverPolicy.reservationTTL + FailoverTiming.greatestLead * 2).duration
    /// How close to the expiry an expiry check needs to get. A client of another library, which has no margin, hardly releases later.
    private static let closestCheck = Duration.milliseconds(100)
    /// How much earlier than its ttl has said a key may expire, by rounding and by the drift of its node's clock.
    private static let ttlError = Duration.milliseconds(5)

    private var margin: Duration { DriftBound.slewOnly.allowance(for: Nanoseconds(longest)).duration }
    /// The least movement of an expiry that is no error of measurement. An extension moves it by about a third of the ttl.
    private var leastMovement: Duration { longest / 10 }

    var mayBeReservation: Bool { hasWaited && !isExtended && left != nil && longest <= Self.longestReservation }

    /// Whether this seems to have been a reservation, which its client has replaced with the lock itself.
    func isClaimed(by holder: LockReading.Holder) -> Bool {
        guard mayBeReservation, let left = holder.left, left > Self.longestReservation else { return false }
        return LockValue(holder.value).name == LockValue(value).name
    }

    init(_ holder: LockReading.Holder, of lock: LockReading, at moment: Moment, hasWaited: Bool) {
        value = holder.value
        since = moment.upperBound
        isShare = false
        seenAt = moment
        self.hasWaited = hasWaited
        see(holder, of: lock, at: moment)
    }

    /// Records that the client still holds the lock.
    mutating func see(_ holder: LockReading.Holder, of lock: LockReading, at moment: Moment) {
        if let before = left, let now = holder.left {
            let movement = (moment.lowerBound + now) - (seenAt.upperBound + before)
            if movement > leastMovement { isExtended = true }
            if movement < .zero - leastMovement { isExtended = false }
        }
        seenAt = moment
        left = holder.left
        longest = max(longest, left ?? .zero)
        isShare = lock.kind == .shared
        fencingToken = lock.fencingToken
        mayHaveBeenErased = false
        remnantEnd = nil
        expiryCheckAt = nil
        guard let left else { return }
        // The first of two expiry checks has time to spare, for a busy machine.
        if left > margin {
            expiryCheckAt = moment.lowerBound + left - margin / 2
        } else if left > Self.closestCheck * 2 {
            expiryCheckAt = moment.lowerBound + left - Self.closestCheck
        }
    }

    /// Records that the nodes could have lost the key, so that its absence proves no release.
    mutating func doubtNodes() { mayHaveBeenErased = true }

    /// Records a read that has not found the client among the holders, and returns how its hold has ended. Nil if that is still open.
    ///
    /// - Parameter isSplitSettled: whether the votes were split in the previous read too, and not just changing.
    mutating func miss(in lock: LockReading, at moment: Moment, isForced: Bool, isSplitSettled: Bool) -> Ending? {
        expiryCheckAt = nil
        if isForced { return .forced }
        if [.unknown, .quarantined].contains(lock.verdict.name) {
            doubtNodes()
            return nil
        }
        if hasExpired(by: moment) { return endingByExpiry }
        if lock.verdict.name == .split, let remnant = lock.snapshots.filter({ $0.token == value }).compactMap(\.ttl).max() {
            // A release that has missed a node leaves the same keys as a lost quorum, but nobody extends them.
            let isRemnantExtended = remnantEnd.map { moment.lowerBound + remnant > $0 + leastMovement } ?? false
            if isRemnantExtended { return .outvoted }
            remnantEnd = remnantEnd ?? moment.upperBound + remnant
            if isSplitSettled { doubtNodes() }
            return nil
        }
        if mayHaveBeenErased { return .unknown(.nodes) }
        return isBeforeMargin(moment) ? .released : .unknown(.late)
    }

    /// Whether the key was last seen within its margin, and its ttl has passed since.
    private func hasExpired(by moment: Moment) -> Bool {
        left.map { $0 <= margin && moment.upperBound + Self.ttlError >= seenAt.lowerBound + $0 } ?? false
    }

    private func isBeforeMargin(_ moment: Moment) -> Bool { left.map { moment.upperBound < seenAt.lowerBound + $0 - margin } ?? true }

    /// What it means that the key has expired. Two kinds of key do that although nobody loses a lease, but neither is extended.
    private var endingByExpiry: Ending {
        if isExtended { return .expired }
        if isShare { return .unknown(.share) }
        return mayBeReservation ? .unknown(.reservation) : .expired
    }
}
