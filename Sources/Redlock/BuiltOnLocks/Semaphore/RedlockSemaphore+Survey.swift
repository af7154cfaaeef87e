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
    /// Up to this many permits, reading each one costs less than a second round trip.
    private static let fewPermits = 16
    /// After this time, a full semaphore is unlikely to have a free permit at the next survey.
    private static let timeToSettle = Nanoseconds.milliseconds(10)

    /// Makes a survey, and records the result in the `PermitQueue`.
    ///
    /// - Returns: false at once if another survey is in flight. Its end wakes the head and all verifying calls.
    @discardableResult
    func survey() async -> Bool {
        guard let startedAt = queue.beginSurvey() else { return false }
        let start = runtime.now
        let survey = await readPermits()
        if survey == nil, Task.isCancelled {
            queue.abandonSurvey()
        } else {
            queue.endSurvey(survey, startedAt: startedAt, after: runtime.now - start, now: runtime.now)
        }
        return true
    }

    /// Reads the permits' keys from a quorum, and classifies each permit as free, taken or ambiguous. Returns nil
    /// if no quorum answers, or ACL permissions forbid `EXISTS`.
    private func readPermits() async -> PermitSurvey? {
        let keys = (0..<permits).map { slot in Array("\(runtime.configuration.settings.keyPrefix)\(lockName(of: slot))".utf8) }
        // While the semaphore stays full, one command with all keys confirms that.
        if isProbablyFull {
            guard let counts = await countExisting([keys]) else { return nil }
            if counts.allSatisfy({ $0 == [Int64(permits)] }) { return PermitSurvey(taken: Array(0..<permits)) }
        }
        guard let answers = await countExisting(keys.map { [$0] }, checkingWith: turnstile.checkCommands) else { return nil }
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

    private var isProbablyFull: Bool {
        guard permits > 1, queue.wasLastSurveyAnswered, let since = queue.fullSince else { return false }
        return permits > Self.fewPermits || runtime.now - since > Self.timeToSettle
    }

    /// Counts the existing keys of each group, with one `EXISTS` command per group.
    ///
    /// - Parameter check: a check of the turnstile, which is made in the same round trip.
    /// - Returns: the counts, indexed by node and then by group, from the first quorum to answer; nil without a quorum.
    private func countExisting(_ groups: [[[UInt8]]], checkingWith check: [[[UInt8]]] = []) async -> [[Int64]]? {
        var commands = groups.map { [Array("EXISTS".utf8)] + $0 }
        commands += check
        let startedAt = runtime.now
        let answers = await poll.askQuorum(commands) { replies -> (counts: [Int64], finding: TurnOrder.Finding?)? in
            let counts: [Int64] = replies.prefix(groups.count).compactMap { if case .integer(let count) = $0 { count } else { nil } }
            let finding = TurnOrder.Finding(replies: replies.dropFirst(groups.count))
            return counts.count == groups.count ? (counts, finding) : nil
        }
        if let findings = answers?.compactMap(\.finding), !findings.isEmpty {
            turnstile.record(TurnOrder.Finding(merging: findings), ofCheckAt: startedAt)
        }
        return answers?.map(\.counts)
    }
}
