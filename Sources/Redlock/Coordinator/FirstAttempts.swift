import RedlockCore

/// Keeps the calls of one client in order while the first attempt for a lock is in flight.
///
/// A wait queue exists only after the nodes have refused somebody. If later calls made attempts of their own until then, one of them
/// could reach the nodes just after the holder's release, and overtake the first call. So they wait here for the first attempt's result.
/// Shared requests do not exclude each other, and make their first attempts together unless an exclusive request is ahead of them.
struct FirstAttempts {
    private struct Group {
        var attemptsInFlight = 1
        var isShared: Bool
        var followers = LeaseQueue(.behindFirstAttempt)
    }

    private var groups: [LockKey: Group] = [:]

    /// Whether an earlier call's first attempt for this lock is in flight, or calls still wait for its result. A
    /// new call must then register with `join`, so that it does not overtake them.
    func contains(_ key: LockKey) -> Bool { !groups.isEmpty && groups[key] != nil }

    /// Registers a call that is willing to wait for its lock, so that this client's calls for that lock stay in
    /// order.
    ///
    /// - Returns: whether the call may begin its attempt. If not, it now waits for the result of an earlier call's
    ///   first attempt.
    mutating func join(_ record: LeaseRecord) -> Bool {
        guard let index = groups.index(forKey: record.key) else {
            groups[record.key] = Group(isShared: record.isShared)
            record.runtime.isFirstAttempt = true
            return true
        }
        guard record.isShared, groups.values[index].isShared, groups.values[index].followers.isEmpty else {
            groups.values[index].followers.append(record)
            return false
        }
        groups.values[index].attemptsInFlight += 1
        record.runtime.isFirstAttempt = true
        return true
    }

    /// Removes a call from those that wait for an earlier call's first attempt on the same lock, because it was
    /// cancelled or has no time left to wait.
    mutating func removeFollower(_ record: LeaseRecord) { groups[record.key]?.followers.remove(record) }

    /// Records that a call's first attempt to acquire its lock is over.
    ///
    /// - Returns: whether that was the last first attempt in flight for the lock, and later calls that waited for
    ///   the result must now be resumed.
    mutating func finish(_ record: LeaseRecord) -> Bool {
        record.runtime.isFirstAttempt = false
        guard let index = groups.index(forKey: record.key) else { return false }
        groups.values[index].attemptsInFlight -= 1
        guard groups.values[index].attemptsInFlight == 0 else { return false }
        if !groups.values[index].followers.isEmpty { return true }
        groups.remove(at: index)
        return false
    }

    /// Returns the oldest of the calls that waited for an earlier call's first attempt on this lock. The others now
    /// wait for the returned call's attempt. Returns nil if no call waits, or an attempt is still in flight.
    mutating func promoteFollower(of key: LockKey) -> LeaseRecord? {
        guard let index = groups.index(forKey: key), groups.values[index].attemptsInFlight == 0 else { return nil }
        guard let record = groups.values[index].followers.popFirst() else {
            groups.remove(at: index)
            return nil
        }
        groups.values[index].attemptsInFlight = 1
        groups.values[index].isShared = record.isShared
        record.runtime.isFirstAttempt = true
        return record
    }

    /// Removes and returns, oldest first, all calls that waited for earlier calls' first attempts on this lock.
    /// Returns none while such an attempt is in flight.
    mutating func removeFollowers(of key: LockKey) -> [LeaseRecord] {
        guard groups[key]?.attemptsInFlight == 0, var followers = groups.removeValue(forKey: key)?.followers else { return [] }
        return Array(AnyIterator { followers.popFirst() })
    }
}
