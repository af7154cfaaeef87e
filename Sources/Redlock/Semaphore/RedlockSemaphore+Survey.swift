import RedlockCore
import RedlockNode

/// The state of a semaphore's permits, as read from the first quorum of nodes that answered.
struct PermitSurvey {
    /// Permits whose key no node of the quorum has.
    var free: [Int] = []
    /// Permits whose key only part of the quorum has. Only a lock request can decide whether they have a holder.
    var ambiguous: [Int] = []
    /// Permits whose key every node of the quorum has.
    var taken: [Int] = []
}

/// Finds a semaphore's free permits without acquiring them, with read-only `EXISTS` commands. Such a read is
/// called a *survey*.
///
/// Safety does not depend on a survey: a permit is held only if its lock was granted.
extension RedlockSemaphore {
    /// Makes a survey, and records the result in the `PermitQueue`.
    ///
    /// - Returns: false at once if another survey is in flight. Its end wakes the head and all verifying calls.
    @discardableResult
    func survey() async -> Bool {
        guard let startedAt = queue.beginSurvey() else { return false }
        let survey = await readPermits()
        if survey == nil, Task.isCancelled {
            queue.abandonSurvey()
        } else {
            queue.endSurvey(survey, startedAt: startedAt, now: runtime.now)
        }
        return true
    }

    /// Reads the permits' keys from a quorum, and classifies each permit as free, taken or ambiguous. Returns nil
    /// if no quorum answers, or ACL permissions forbid `EXISTS`.
    private func readPermits() async -> PermitSurvey? {
        let keys = (0..<permits).map { slot in Array("\(runtime.configuration.settings.keyPrefix)\(name)#\(slot)".utf8) }
        // While the semaphore stays full, one command with all keys confirms that.
        if queue.fullSince != nil, permits > 1 {
            guard let counts = await countExisting([keys]) else { return nil }
            if counts.allSatisfy({ $0 == [Int64(permits)] }) { return PermitSurvey(taken: Array(0..<permits)) }
        }
        guard let answers = await countExisting(keys.map { [$0] }) else { return nil }
        var survey = PermitSurvey()
        for slot in 0..<permits {
            switch answers.count(where: { $0[slot] > 0 }) {
            case 0: survey.free.append(slot)
            case answers.count: survey.taken.append(slot)
            default: survey.ambiguous.append(slot)
            }
        }
        survey.free = rotatedAtRandom(survey.free)
        survey.ambiguous = rotatedAtRandom(survey.ambiguous)
        return survey
    }

    /// Rotates a list of permit numbers by a random offset, so that clients that find the same free permits at the
    /// same time request different ones first.
    private func rotatedAtRandom(_ slots: [Int]) -> [Int] {
        guard slots.count > 1 else { return slots }
        let first = Int(runtime.randomNumber() % UInt64(slots.count))
        return Array(slots[first...] + slots[..<first])
    }

    /// Counts the existing keys of each group, with one `EXISTS` command per group.
    ///
    /// - Returns: the counts, indexed by node and then by group, from the first quorum to answer; nil without a quorum.
    private func countExisting(_ groups: [[[UInt8]]]) async -> [[Int64]]? {
        let needed = runtime.configuration.quorum.needed
        let answers: [[Int64]] = await poll.ask(groups.map { [Array("EXISTS".utf8)] + $0 }) { replies in
            let counts: [Int64] = replies.compactMap { if case .integer(let count) = $0 { count } else { nil } }
            return counts.count == groups.count ? counts : nil
        } until: { answers in
            answers.count == needed
        }
        return answers.count == needed ? answers : nil
    }
}
