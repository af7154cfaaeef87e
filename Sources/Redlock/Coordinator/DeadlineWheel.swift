import RedlockCore

/// A hashed timing wheel for the deadlines of all leases of a coordinator, so that one timer serves them all. A timer
/// for each lease would have to be allocated, and replaced whenever its deadline moves.
///
/// Each bucket is about a millisecond long. A deadline is reported up to one bucket late, and never early. An ID that is
/// disarmed or postponed stays in its bucket, and is moved when that bucket is checked. Most deadlines are postponed long before
/// they come, so this usually costs one write.
struct DeadlineWheel {
    private struct Entry {
        /// The lease's deadline in the timing wheel, or `distantFuture` while it has none.
        var deadline = Instant.distantFuture
        /// The number of the interval whose bucket holds this entry; −1 if the entry is in no bucket.
        var tick: Int64 = -1
        /// The neighbours in the bucket's doubly linked list, as indices of entries; −1 at its ends.
        var next: Int32 = -1
        var previous: Int32 = -1
    }

    private static let tickBits: Int64 = 20  // 2^20 ns ≈ 1.05 ms
    private static let bucketCount = 4096

    private var entries: ContiguousArray<Entry> = []
    private var heads = ContiguousArray<Int32>(repeating: -1, count: bucketCount)
    /// One bit for each bucket, set while the bucket has entries.
    private var occupied = ContiguousArray<UInt64>(repeating: 0, count: bucketCount / 64)
    private var sweptTick: Int64

    init(startingAt now: Instant) {
        sweptTick = now.nanoseconds >> Self.tickBits
    }

    /// Sets the deadline of `id`, replacing any earlier one.
    mutating func arm(_ id: UInt32, at deadline: Instant) {
        let index = Int(id)
        while entries.count <= index { entries.append(Entry()) }
        if entries[index].deadline == deadline { return }
        entries[index].deadline = deadline
        place(index)
    }

    mutating func disarm(_ id: UInt32) {
        guard id < entries.count else { return }
        entries[Int(id)].deadline = .distantFuture
    }

    /// Appends the ID of every lease whose deadline has come to `due`, and clears those deadlines.
    mutating func sweep(at now: Instant, into due: inout [UInt32]) {
        let tick = now.nanoseconds >> Self.tickBits
        guard tick > sweptTick else { return }
        let first = sweptTick + 1
        sweptTick = tick
        var step: Int64 = 0
        while step < min(tick - first + 1, Int64(Self.bucketCount)) {
            let bucket = Self.bucket(tick - step)
            // Most of the wheel is empty, also after a long sleep.
            guard occupied[bucket >> 6] != 0 else {
                step += Int64(bucket & 63) + 1
                continue
            }
            step += 1
            guard occupied[bucket >> 6] & (1 << UInt64(bucket & 63)) != 0 else { continue }
            var index = Int(heads[bucket])
            while index >= 0 {
                let next = Int(entries[index].next)
                if entries[index].deadline <= now {
                    due.append(UInt32(index))
                    entries[index].deadline = .distantFuture
                }
                // An entry that is still armed is due in a later turn of the wheel, or was postponed, so it moves to its new bucket.
                unlink(index)
                if entries[index].deadline < .distantFuture { place(index) }
                index = next
            }
        }
    }

    /// When to sweep next: the start of the first non-empty bucket. Its deadlines may have been postponed since.
    var nextSweep: Instant? {
        var step: Int64 = 1
        while step <= Int64(Self.bucketCount) {
            let bucket = Self.bucket(sweptTick + step)
            let word = occupied[bucket >> 6] >> UInt64(bucket & 63)
            if word != 0 {
                return Instant(nanoseconds: (sweptTick + step + Int64(word.trailingZeroBitCount)) << Self.tickBits)
            }
            step += Int64(64 - (bucket & 63))
        }
        return nil
    }

    private static func bucket(_ tick: Int64) -> Int { Int(truncatingIfNeeded: tick) & (bucketCount - 1) }

    /// Puts the entry at `index` into a bucket that is swept in time for its deadline.
    private mutating func place(_ index: Int) {
        // The first bucket that begins after the deadline. One that was already checked would wait for a whole turn.
        let due = max(((entries[index].deadline - Nanoseconds(1)).nanoseconds >> Self.tickBits) + 1, sweptTick + 1)
        if entries[index].tick >= 0 {
            if entries[index].tick <= due { return }
            unlink(index)
        }
        // A deadline more than one turn ahead is parked in the last bucket, and placed again from there.
        link(index, tick: min(due, sweptTick + Int64(Self.bucketCount)))
    }

    private mutating func link(_ index: Int, tick: Int64) {
        let bucket = Self.bucket(tick)
        let head = heads[bucket]
        entries[index].tick = tick
        entries[index].next = head
        entries[index].previous = -1
        if head >= 0 { entries[Int(head)].previous = Int32(index) }
        heads[bucket] = Int32(index)
        occupied[bucket >> 6] |= 1 << UInt64(bucket & 63)
    }

    private mutating func unlink(_ index: Int) {
        let entry = entries[index]
        if entry.next >= 0 { entries[Int(entry.next)].previous = entry.previous }
        if entry.previous >= 0 {
            entries[Int(entry.previous)].next = entry.next
        } else {
            let bucket = Self.bucket(entry.tick)
            heads[bucket] = entry.next
            if entry.next < 0 { occupied[bucket >> 6] &= ~(1 << UInt64(bucket & 63)) }
        }
        entries[index].tick = -1
    }
}
