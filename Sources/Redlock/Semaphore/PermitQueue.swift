import RedlockCore
import Synchronization

/// The calls of one process that want a permit of the same semaphore, in line, and what they know about its permits.
///
/// The calls share their surveys and refusals, so a thousand calls that wait load the nodes no more than one. Each fact has a stamp, which
/// tells a call whether the fact is from its own time or from before.
final class PermitQueue: Sendable {
    /// A logical time, which orders the starts of calls and of requests even where the clock shows the same for them.
    typealias Stamp = UInt64

    /// One of the calls.
    final class Caller: Sendable {
        private struct Signal {
            var isPending = false
            var sleeper: UnsafeContinuation<Void, Never>?
        }

        let joinedAt: Stamp
        private let signal = Mutex(Signal())

        fileprivate init(joinedAt: Stamp) { self.joinedAt = joinedAt }

        /// Ends the call's present sleep, or else its next one.
        func wake() {
            let sleeper = signal.withLock { signal in
                signal.isPending = signal.sleeper == nil
                return signal.sleeper.take()
            }
            sleeper?.resume()
        }

        /// Waits until the call is woken, or the task is cancelled.
        func sleep() async {
            await withTaskCancellationHandler {
                await withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
                    let wasWoken = signal.withLock { signal in
                        defer { signal.isPending = false }
                        if !signal.isPending { signal.sleeper = continuation }
                        return signal.isPending
                    }
                    if wasWoken { continuation.resume() }
                }
            } onCancel: {
                wake()
            }
        }
    }

    /// A permit that one call is about to request, so that the other calls choose different ones.
    struct Claim {
        let slot: Int
        let startedAt: Stamp
    }

    private struct State {
        var clock: Stamp = 0
        /// In the order in which they joined. A call that is requesting a permit keeps its place, and lets the next one go ahead.
        var callers: [(caller: Caller, isRequesting: Bool)] = []
        /// Calls that wait for no holder, and only need to know whether all permits are taken.
        var concluding: [Caller] = []
        /// Permits that are probably free. The last one is tried first.
        var free: [Int] = []
        /// Permits whose key only some nodes had in the last survey.
        var doubtful: [Int] = []
        /// Permits that a call of this process is requesting.
        var claimed: Set<Int> = []
        /// Permits that this process holds.
        var held: Set<Int> = []
        /// For each permit, a stamp at or after which it had a holder.
        var takenAt: [Int: Stamp] = [:]
        var isSurveying = false
        /// When the last survey began, or when it failed.
        var surveyedAt: Stamp = 0
        var lastSurveyEndedAt: Instant?
        /// Since when this process has known of no free permit.
        var fullSince: Instant?
        var isClosed = false

        var first: Caller? { callers.first { !$0.isRequesting }?.caller }
        var oldest: Caller? { callers.first?.caller }

        mutating func tick() -> Stamp {
            clock += 1
            return clock
        }

        mutating func mark(_ caller: Caller, isRequesting: Bool) {
            if let index = callers.firstIndex(where: { $0.caller === caller }) { callers[index].isRequesting = isRequesting }
        }

        mutating func claim(_ slot: Int) -> Claim {
            claimed.insert(slot)
            return Claim(slot: slot, startedAt: tick())
        }

        mutating func noteTaken(_ slot: Int, at stamp: Stamp) { takenAt[slot] = max(takenAt[slot] ?? 0, stamp) }

        func wasTaken(_ slot: Int, since stamp: Stamp) -> Bool { held.contains(slot) || takenAt[slot] ?? 0 > stamp }
    }

    private let permits: Int
    private let state = Mutex(State())

    init(permits: Int) { self.permits = permits }

    /// Changes the line, and wakes the first call if it has just become the first or the oldest one.
    private func change<Value: Sendable>(_ body: (inout State) -> Value) -> Value {
        let (value, next) = state.withLock { state in
            let first = state.first
            let oldest = state.oldest
            let value = body(&state)
            let isPromoted = state.first !== first || (state.oldest !== oldest && state.oldest === first)
            return (value, isPromoted ? state.first : nil)
        }
        next?.wake()
        return value
    }

    /// Changes what is known about the permits, and wakes the calls that act on it.
    private func publish(_ body: (inout State) -> Void) {
        let (first, concluding) = state.withLock { state in
            body(&state)
            return (state.first, state.concluding)
        }
        first?.wake()
        for caller in concluding { caller.wake() }
    }

    /// Permit numbers from `start` on, and then those before it.
    private func slots(from start: Int) -> some Sequence<Int> { (0..<permits).lazy.map { [permits] in (start + $0) % permits } }

    // MARK: Calls

    /// Takes the last place in line.
    func join() -> Caller {
        state.withLock { state in
            let caller = Caller(joinedAt: state.tick())
            state.callers.append((caller, false))
            return caller
        }
    }

    func leave(_ caller: Caller) {
        change { state in
            state.callers.removeAll { $0.caller === caller }
            state.concluding.removeAll { $0 === caller }
        }
    }

    func isFirst(_ caller: Caller) -> Bool { state.withLock { $0.first === caller } }

    /// Whether no call is ahead of this one, not even one that is requesting a permit.
    func isOldest(_ caller: Caller) -> Bool { state.withLock { $0.oldest === caller } }

    /// From now on, the call is woken whenever there is news about a permit, also if it is not the first one.
    func beginConcluding(_ caller: Caller) {
        state.withLock { state in
            if !state.concluding.contains(where: { $0 === caller }) { state.concluding.append(caller) }
        }
    }

    func stamp() -> Stamp { state.withLock { $0.tick() } }

    // MARK: What is known

    var isAnyFree: Bool { state.withLock { !$0.free.isEmpty } }
    var lastSurveyEndedAt: Instant? { state.withLock { $0.lastSurveyEndedAt } }
    var fullSince: Instant? { state.withLock { $0.fullSince } }

    /// Whether every permit has had a holder since the call began, and those that are free again go to calls ahead of it.
    func isFull(for caller: Caller) -> Bool {
        state.withLock { state in
            guard (0..<permits).allSatisfy({ state.wasTaken($0, since: caller.joinedAt) }) else { return false }
            return state.free.isEmpty || state.free.count <= state.callers.prefix { $0.caller !== caller }.count { !$0.isRequesting }
        }
    }

    /// The permits that are not known to have had a holder since the call began.
    func unverified(for caller: Caller) -> [Int] {
        state.withLock { state in (0..<permits).filter { !state.wasTaken($0, since: caller.joinedAt) } }
    }

    /// Permits to stand in line for: the doubtful ones, which may be free, and then others that this process does not have.
    func worthWaitingFor(_ count: Int, from start: Int) -> [Int] {
        state.withLock { state in
            var chosen: [Int] = []
            for slot in state.doubtful + slots(from: start) where chosen.count < count {
                if !state.held.contains(slot), !state.claimed.contains(slot), !chosen.contains(slot) { chosen.append(slot) }
            }
            return chosen
        }
    }

    // MARK: Requests

    /// Claims a permit that is probably free, if it is this call's turn. The next one in line can then claim another one.
    func claimFree(for caller: Caller, outOfTurn: Bool = false) -> Claim? {
        change { state in
            guard outOfTurn || state.first === caller, let slot = state.free.popLast() else { return nil }
            state.mark(caller, isRequesting: true)
            return state.claim(slot)
        }
    }

    /// Claims a permit that is probably free for the oldest call, which stays the first one meanwhile.
    func claimFreeKeepingTurn() -> Claim? {
        state.withLock { state in state.free.popLast().map { state.claim($0) } }
    }

    /// Ends a claim without saying whether the permit is taken.
    func withdraw(_ claim: Claim) { publish { $0.claimed.remove(claim.slot) } }

    /// Claims a permit that is not known to have had a holder since the call began.
    func claimUnverified(for caller: Caller, from start: Int, evenIfClaimed: Bool) -> Claim? {
        change { state in
            let unverified = slots(from: start).filter { !state.wasTaken($0, since: caller.joinedAt) }
            let unclaimed = unverified.first { !state.claimed.contains($0) }
            guard let slot = unclaimed ?? (evenIfClaimed ? unverified.first : nil) else { return nil }
            state.mark(caller, isRequesting: true)
            return state.claim(slot)
        }
    }

    /// Claims a permit for a request that finds out whether the nodes can vote. The call keeps its turn meanwhile.
    func claimAny(from start: Int) -> Claim {
        state.withLock { state in
            let slot = slots(from: start).first { !state.held.contains($0) && !state.claimed.contains($0) } ?? start
            state.free.removeAll { $0 == slot }
            return state.claim(slot)
        }
    }

    /// A claimed permit was not granted. The other permits that seemed free are forgotten, because that knowledge is as old.
    ///
    /// - Parameter isTaken: whether the nodes refused it. Otherwise, the request failed.
    func notGranted(_ claim: Claim, to caller: Caller, isTaken: Bool) {
        publish { state in
            state.claimed.remove(claim.slot)
            if isTaken { state.noteTaken(claim.slot, at: claim.startedAt) }
            state.free.removeAll { [takenAt = state.takenAt] slot in takenAt[slot] ?? 0 < claim.startedAt }
            state.mark(caller, isRequesting: false)
        }
    }

    /// This process holds the permit.
    func granted(_ slot: Int) {
        publish { state in
            state.claimed.remove(slot)
            state.held.insert(slot)
            state.free.removeAll { $0 == slot }
            state.fullSince = nil
        }
    }

    /// A permit of this process was released or lost.
    func ended(_ slot: Int) {
        publish { state in
            guard state.held.remove(slot) != nil else { return }
            let now = state.tick()
            state.noteTaken(slot, at: now)
            state.free.append(slot)
            state.fullSince = nil
        }
    }

    // MARK: Surveys

    func wasSurveyed(since stamp: Stamp) -> Bool { state.withLock { $0.surveyedAt > stamp } }

    /// Returns when the survey begins, or nil if one is under way.
    func beginSurvey() -> Stamp? {
        state.withLock { state in
            guard !state.isSurveying else { return nil }
            state.isSurveying = true
            return state.tick()
        }
    }

    /// The surveying call was cancelled, so another one has to ask.
    func abandonSurvey() { publish { $0.isSurveying = false } }

    /// - Parameter survey: nil if the nodes did not say. Calls that have waited for this survey then do not try another one.
    func endSurvey(_ survey: PermitSurvey?, startedAt: Stamp, now: Instant) {
        publish { state in
            state.isSurveying = false
            state.lastSurveyEndedAt = now
            state.surveyedAt = survey == nil ? state.tick() : startedAt
            if let survey {
                // What happened to a permit after the survey began is newer than the survey.
                let releasedSince = state.free.filter { state.wasTaken($0, since: startedAt) }
                let stillFree = survey.free.filter { !state.wasTaken($0, since: startedAt) && !state.claimed.contains($0) }
                state.free = stillFree + releasedSince
                state.doubtful = survey.doubtful
                for slot in survey.taken { state.noteTaken(slot, at: startedAt) }
            }
            state.fullSince = state.free.isEmpty ? state.fullSince ?? now : nil
        }
    }

    // MARK: End

    var isClosed: Bool { state.withLock { $0.isClosed } }

    /// The client is shut down, so nobody waits any more.
    func close() {
        let callers = state.withLock { state in
            state.isClosed = true
            return state.callers.map(\.caller)
        }
        for caller in callers { caller.wake() }
    }
}
