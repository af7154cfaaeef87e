import DequeModule
import RedlockCore
import Synchronization

/// The FIFO queue of one client's calls for a semaphore, and what they know about its permits.
///
/// The calls share their surveys and refusals, so a thousand waiting calls load the nodes no more than one. Each fact
/// carries its `LogicalTime`, which shows a call whether the fact is newer than the call. `PermitSearch` has the
/// algorithm.
///
/// The *head* is the oldest call that has no `Pick`. A call keeps its position while it requests a permit, but lets
/// the next call be the head meanwhile. So a burst of calls takes two round trips, and not one for each call.
final class PermitQueue: Sendable {
    /// A counter that orders the starts of calls, lock requests and surveys, even where the clock shows the same
    /// instant.
    typealias LogicalTime = UInt64

    /// A call's choice of the permit that it is about to request, so that the client's other calls choose different ones.
    struct Pick {
        let slot: Int
        let startedAt: LogicalTime
    }

    private struct State {
        var clock: LogicalTime = 0
        /// The calls, oldest first.
        var entries: Deque<(waiter: PermitWaiter, isRequesting: Bool)> = []
        /// The calls that are verifying, oldest first. They are woken whenever the client learns something about the permits.
        var verifying: Deque<PermitWaiter> = []
        /// Permits that are probably free, as a stack: the last one is requested first.
        var free: [Int] = []
        /// The ambiguous permits of the last survey.
        var ambiguous: [Int] = []
        /// Permits that a call of this client is requesting.
        var picked: Set<Int> = []
        /// Permits that this client holds.
        var held: Set<Int> = []
        /// When each permit was last seen taken.
        var takenAt: [Int: LogicalTime] = [:]
        var isSurveying = false
        /// When the last finished survey began or, if no quorum answered it, ended.
        var surveyedAt: LogicalTime = 0
        var wasLastSurveyAnswered = false
        var lastSurveyDuration = Nanoseconds.zero
        /// The permit whose wait queue is joined next.
        var nextSlotToWaitFor: Int?
        var fullSince: Instant?
        var isClosed = false

        var head: PermitWaiter? { entries.first { !$0.isRequesting }?.waiter }
        var oldest: PermitWaiter? { entries.first?.waiter }

        mutating func advanceClock() -> LogicalTime {
            clock += 1
            return clock
        }

        mutating func setRequesting(_ isRequesting: Bool, for waiter: PermitWaiter) {
            let place = entries.place(of: waiter) { $0.waiter }
            if place.isPresent { entries[place.index].isRequesting = isRequesting }
        }

        mutating func pick(_ slot: Int) -> Pick {
            picked.insert(slot)
            return Pick(slot: slot, startedAt: advanceClock())
        }

        mutating func recordTaken(_ slot: Int, at time: LogicalTime) { takenAt[slot] = max(takenAt[slot] ?? 0, time) }

        /// Whether the permit is known to have had a holder after `time`.
        func wasTaken(_ slot: Int, since time: LogicalTime) -> Bool { held.contains(slot) || takenAt[slot] ?? 0 > time }

        func isHeldOrPicked(_ slot: Int) -> Bool { held.contains(slot) || picked.contains(slot) }

        /// Adopts a survey, except for permits that this client has learned more about since it began.
        mutating func merge(_ survey: PermitSurvey, startedAt: LogicalTime) {
            let releasedSince = free.filter { wasTaken($0, since: startedAt) }
            let stillFree = survey.free.filter { !wasTaken($0, since: startedAt) && !picked.contains($0) }
            free = stillFree + releasedSince
            ambiguous = survey.ambiguous
            for slot in survey.taken { recordTaken(slot, at: startedAt) }
        }
    }

    private let permits: Int
    private let state = Mutex(State())

    init(permits: Int) { self.permits = permits }

    /// Changes the queue, and wakes the head if it has just become the head or the oldest call.
    private func updateQueue<Value: Sendable>(_ body: (inout State) -> Value) -> Value {
        let (value, promoted) = state.withLock { state in
            let previousHead = state.head
            let previousOldest = state.oldest
            let value = body(&state)
            let headBecameOldest = state.oldest !== previousOldest && state.oldest === previousHead
            let isPromoted = state.head !== previousHead || headBecameOldest
            return (value, isPromoted ? state.head : nil)
        }
        promoted?.wake()
        return value
    }

    /// Changes what is known about the permits, and wakes the head and all verifying calls.
    private func updatePermits(_ body: (inout State) -> Void) {
        let (head, verifying) = state.withLock { state in
            body(&state)
            return (state.head, state.verifying)
        }
        head?.wake()
        for waiter in verifying { waiter.wake() }
    }

    /// All permit numbers, beginning with `start` and wrapping around.
    private func slots(startingAt start: Int) -> some Sequence<Int> {
        (0..<permits).lazy.map { [permits] in (start + $0) % permits }
    }

    // MARK: Calls

    /// Appends a new call to the queue.
    func join(at now: Instant) -> PermitWaiter {
        state.withLock { state in
            let waiter = PermitWaiter(joinedAt: state.advanceClock(), startedAt: now)
            state.entries.append((waiter: waiter, isRequesting: false))
            return waiter
        }
    }

    /// Removes a call that has ended, and wakes its successor.
    func leave(_ waiter: PermitWaiter) {
        updateQueue { state in
            let entry = state.entries.place(of: waiter) { $0.waiter }
            if entry.isPresent { state.entries.remove(at: entry.index) }
            let verification = state.verifying.place(of: waiter) { $0 }
            if verification.isPresent { state.verifying.remove(at: verification.index) }
        }
    }

    var callCount: Int { state.withLock { $0.entries.count } }

    /// Whether a call is neither requesting a permit nor verifying.
    var hasWaitingCall: Bool {
        state.withLock { state in
            state.entries.reversed().contains { entry in
                !entry.isRequesting && !state.verifying.place(of: entry.waiter, by: \.self).isPresent
            }
        }
    }

    func wakeHead() { state.withLock { $0.head }?.wake() }

    /// Whether the call is the head.
    func isHead(_ waiter: PermitWaiter) -> Bool { state.withLock { $0.head === waiter } }

    /// Whether the queue has no older call, not even one that is requesting a permit.
    func isOldest(_ waiter: PermitWaiter) -> Bool { state.withLock { $0.oldest === waiter } }

    /// Registers a verifying call, which is then woken even if older calls are ahead of it.
    func beginVerifying(_ waiter: PermitWaiter) {
        state.withLock { state in
            let place = state.verifying.place(of: waiter) { $0 }
            if !place.isPresent { state.verifying.insert(waiter, at: place.index) }
        }
    }

    /// Returns a time that is later than everything recorded so far.
    func advanceClock() -> LogicalTime { state.withLock { $0.advanceClock() } }

    // MARK: Knowledge of permits

    /// Whether a permit that no call has picked is probably free, by a survey or a release of this client.
    var hasFreePermit: Bool { freeCount > 0 }

    var freeCount: Int { state.withLock { $0.free.count } }

    /// Whether this client holds every permit, so that a survey could tell it nothing.
    var hasAllPermits: Bool { state.withLock { $0.held.count == permits } }

    func forgetFreePermits() { updatePermits { $0.free = [] } }

    /// Since when surveys have found no free permit; nil if this client has since acquired, released or found one.
    var fullSince: Instant? { state.withLock { $0.fullSince } }

    /// Whether a call may truthfully report that all permits are taken: each has been held at some moment since the call
    /// began, and older calls will take any that are free again.
    ///
    /// - Parameter isBehindOthers: whether such older calls wait in other clients.
    func isVerifiedFull(for waiter: PermitWaiter, isBehindOthers: Bool) -> Bool {
        state.withLock { state in
            guard (0..<permits).allSatisfy({ state.wasTaken($0, since: waiter.joinedAt) }) else { return false }
            if state.free.isEmpty || isBehindOthers { return true }
            let olderCallsWithoutPick = state.entries.prefix { $0.waiter !== waiter }.count { !$0.isRequesting }
            return state.free.count <= olderCallsWithoutPick
        }
    }

    /// The permits that are not known to have had a holder since the call began.
    func unverifiedSlots(for waiter: PermitWaiter) -> [Int] {
        state.withLock { state in (0..<permits).filter { !state.wasTaken($0, since: waiter.joinedAt) } }
    }

    /// Chooses up to `count` permits whose wait queues to join, leaving out those that this client holds or is
    /// requesting.
    ///
    /// Ambiguous permits come first, because they may be free. The others take turns, so that in time each one is chosen.
    func nextSlotsToWaitFor(count: Int, firstAt first: Int) -> [Int] {
        state.withLock { state in
            let start = state.nextSlotToWaitFor ?? first
            state.nextSlotToWaitFor = (start + count) % permits
            var chosen: [Int] = []
            for slot in state.ambiguous + slots(startingAt: start) where chosen.count < count {
                if !state.isHeldOrPicked(slot), !chosen.contains(slot) { chosen.append(slot) }
            }
            return chosen
        }
    }

    // MARK: Picks

    /// Picks a probably free permit, if the call is the head or `outOfTurn` is true.
    ///
    /// The next call becomes the head, and can pick another permit at once.
    func pickFreePermit(for waiter: PermitWaiter, outOfTurn: Bool = false) -> Pick? {
        updateQueue { state in
            guard outOfTurn || state.head === waiter, let slot = state.free.popLast() else { return nil }
            state.setRequesting(true, for: waiter)
            return state.pick(slot)
        }
    }

    /// Picks a probably free permit for the call that waits at the nodes, which stays the head.
    func pickFreePermitKeepingHead() -> Pick? {
        state.withLock { state in
            guard let slot = state.free.popLast() else { return nil }
            return state.pick(slot)
        }
    }

    /// Picks a permit that the nodes have granted to the call.
    func pick(_ slot: Int, for waiter: PermitWaiter) -> Pick {
        updateQueue { state in
            state.free.removeAll { $0 == slot }
            state.setRequesting(true, for: waiter)
            return state.pick(slot)
        }
    }

    /// Picks a permit that the call has not verified as taken.
    ///
    /// - Parameter evenIfPicked: whether to fall back on a permit that another call is already requesting.
    func pickUnverifiedPermit(for waiter: PermitWaiter, startingAt start: Int, evenIfPicked: Bool) -> Pick? {
        updateQueue { state in
            let unverified = slots(startingAt: start).filter { !state.wasTaken($0, since: waiter.joinedAt) }
            let unpicked = unverified.first { !state.picked.contains($0) }
            guard let slot = unpicked ?? (evenIfPicked ? unverified.first : nil) else { return nil }
            state.setRequesting(true, for: waiter)
            return state.pick(slot)
        }
    }

    /// Picks any permit, for a request that tests whether a quorum can vote. The head does not change.
    func pickAnyPermit(startingAt start: Int) -> Pick {
        state.withLock { state in
            let slot = slots(startingAt: start).first { !state.isHeldOrPicked($0) } ?? start
            state.free.removeAll { $0 == slot }
            return state.pick(slot)
        }
    }

    /// Ends a pick, without recording whether the permit is taken.
    func withdraw(_ pick: Pick) {
        updatePermits { $0.picked.remove(pick.slot) }
    }

    // MARK: Results of lock requests

    /// Ends a pick whose request did not get the permit.
    ///
    /// Other permits that seemed free are forgotten, because that knowledge is just as stale. Only permits that this
    /// client has released since the pick remain free.
    ///
    /// - Parameter wasRefused: true if the nodes refused the request, which proves that the permit was taken; false
    ///   after an error.
    func recordNotGranted(_ pick: Pick, to waiter: PermitWaiter, wasRefused: Bool) {
        updatePermits { state in
            state.picked.remove(pick.slot)
            if wasRefused { state.recordTaken(pick.slot, at: pick.startedAt) }
            state.free.removeAll { [takenAt = state.takenAt] slot in takenAt[slot] ?? 0 < pick.startedAt }
            state.setRequesting(false, for: waiter)
        }
    }

    /// Records that this client holds the permit, and ends any pick of it.
    func recordGranted(_ slot: Int) {
        updatePermits { state in
            state.picked.remove(slot)
            state.held.insert(slot)
            state.free.removeAll { $0 == slot }
            state.fullSince = nil
        }
    }

    /// Records that this client has released or lost the permit, which is therefore probably free.
    func recordLeaseEnded(_ slot: Int) {
        updatePermits { state in
            guard state.held.remove(slot) != nil else { return }
            let now = state.advanceClock()
            state.recordTaken(slot, at: now)
            state.free.append(slot)
            state.fullSince = nil
        }
    }

    // MARK: Surveys

    var wasLastSurveyAnswered: Bool { state.withLock { $0.wasLastSurveyAnswered } }

    /// How long the last survey that a quorum has answered took.
    var lastSurveyDuration: Nanoseconds { state.withLock { $0.lastSurveyDuration } }

    /// Whether a finished survey began after `time`, or failed after it.
    func hasSurvey(since time: LogicalTime) -> Bool { state.withLock { $0.surveyedAt > time } }

    /// Records the start of a survey, and returns its time; nil if another survey is in flight.
    func beginSurvey() -> LogicalTime? {
        state.withLock { state in
            guard !state.isSurveying else { return nil }
            state.isSurveying = true
            return state.advanceClock()
        }
    }

    /// Records that a cancelled call has given up its survey, and wakes the calls that can start another.
    func abandonSurvey() {
        updatePermits { $0.isSurveying = false }
    }

    /// Records the result of a survey.
    ///
    /// - Parameter survey: nil if no quorum answered. The calls that waited for it then start no other.
    func endSurvey(_ survey: PermitSurvey?, startedAt: LogicalTime, after duration: Nanoseconds, now: Instant) {
        updatePermits { state in
            state.isSurveying = false
            state.wasLastSurveyAnswered = survey != nil
            if let survey {
                state.lastSurveyDuration = duration
                state.surveyedAt = startedAt
                state.merge(survey, startedAt: startedAt)
            } else {
                state.surveyedAt = state.advanceClock()
            }
            if !state.free.isEmpty {
                state.fullSince = nil
            } else if state.fullSince == nil {
                state.fullSince = now
            }
        }
    }

    // MARK: Shutdown

    var isClosed: Bool { state.withLock { $0.isClosed } }

    /// Wakes all calls when the client shuts down, so that they throw `shutDown`.
    func close() {
        let waiters = state.withLock { state in
            state.isClosed = true
            return state.entries.map(\.waiter)
        }
        for waiter in waiters { waiter.wake() }
    }
}

extension Deque {
    /// Where a call is or belongs among calls that are ordered by age. A binary search, because thousands may wait.
    fileprivate func place(of waiter: PermitWaiter, by waiterOf: (Element) -> PermitWaiter) -> (index: Int, isPresent: Bool) {
        var range = indices
        while !range.isEmpty {
            let middle = range.lowerBound + range.count / 2
            let other = waiterOf(self[middle])
            if other === waiter { return (middle, true) }
            range = other.joinedAt < waiter.joinedAt ? middle + 1..<range.upperBound : range.lowerBound..<middle
        }
        return (range.lowerBound, false)
    }
}
