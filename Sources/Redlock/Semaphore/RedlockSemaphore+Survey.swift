import RedlockCore
import RedlockNode

/// What a quorum of the nodes says about the keys of a semaphore's permits.
struct PermitSurvey {
    /// Permits whose key none of these nodes has.
    var free: [Int] = []
    /// Permits whose key only some of these nodes have. Only a lock request can tell whether they have a holder.
    var doubtful: [Int] = []
    /// Permits whose key all of these nodes have.
    var taken: [Int] = []
}

/// How a semaphore sees which permits are free, without taking them.
///
/// Safety does not depend on a survey: a permit is held only if its lock was granted.
extension RedlockSemaphore {
    /// Asks the nodes which permits are free, and tells the calls in line.
    ///
    /// - Returns: false if another call is doing that already. The line wakes its first call and the concluding ones when that is done.
    @discardableResult
    func survey() async -> Bool {
        guard let startedAt = line.beginSurvey() else { return false }
        let survey = await askNodes()
        if survey == nil, Task.isCancelled {
            line.abandonSurvey()
        } else {
            line.endSurvey(survey, startedAt: startedAt, now: redlock.now)
        }
        return true
    }

    /// Nil if too few nodes answer, or this client may not ask them.
    private func askNodes() async -> PermitSurvey? {
        let keys = (0..<permits).map { slot in Array("\(redlock.configuration.settings.keyPrefix)\(name)#\(slot)".utf8) }
        // While all are taken, one command for all of them is enough.
        if line.fullSince != nil, permits > 1 {
            guard let counts = await countExisting([keys]) else { return nil }
            if counts.allSatisfy({ $0 == [Int64(permits)] }) { return PermitSurvey(taken: Array(0..<permits)) }
        }
        guard let answers = await countExisting(keys.map { [$0] }) else { return nil }
        var survey = PermitSurvey()
        for slot in 0..<permits {
            switch answers.count(where: { $0[slot] > 0 }) {
            case 0: survey.free.append(slot)
            case answers.count: survey.taken.append(slot)
            default: survey.doubtful.append(slot)
            }
        }
        survey.free = rotatedAtRandom(survey.free)
        survey.doubtful = rotatedAtRandom(survey.doubtful)
        return survey
    }

    /// Lets clients that survey at the same moment begin with different permits.
    private func rotatedAtRandom(_ slots: [Int]) -> [Int] {
        guard slots.count > 1 else { return slots }
        let first = Int(redlock.randomNumber() % UInt64(slots.count))
        return Array(slots[first...] + slots[..<first])
    }

    /// How many keys of each group exist, at each node of the quorum that answers first.
    private func countExisting(_ groups: [[[UInt8]]]) async -> [[Int64]]? {
        let needed = redlock.configuration.quorum.needed
        let answers: [[Int64]] = await poll.ask(groups.map { [Array("EXISTS".utf8)] + $0 }) { replies in
            let counts: [Int64] = replies.compactMap { if case .integer(let count) = $0 { count } else { nil } }
            return counts.count == groups.count ? counts : nil
        } until: { answers in
            answers.count == needed
        }
        return answers.count == needed ? answers : nil
    }
}
