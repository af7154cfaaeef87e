import RedlockCore
import RedlockNode

/// How a semaphore sees which permits are free, without taking them.
///
/// Nothing depends on it: a permit is held only if its lock was granted.
extension RedlockSemaphore {
    /// Asks the nodes which permits are free.
    ///
    /// - Returns: whether there is one; nil if too few nodes say.
    func look() async -> Bool? {
        let keys = (0..<permits).map { slot in Array("\(redlock.configuration.settings.keyPrefix)\(name)#\(slot)".utf8) }
        // While all are taken, one question for all of them is enough.
        if line.fullSince != nil, permits > 1 {
            guard let counts = await existing([keys]) else { return nil }
            let full = counts.count { $0 == [Int64(permits)] }
            if full > quorum.spare { return line.learn(free: [], at: redlock.now) }
        }
        guard let answers = await existing(keys.map { [$0] }) else { return nil }
        // A holder has more than half of the nodes.
        let free = (0..<permits).filter { slot in answers.count { $0[slot] > 0 } <= quorum.spare }
        // Clients that look at the same moment begin with different permits.
        let first = free.isEmpty ? 0 : Int(redlock.randomNumber() % UInt64(free.count))
        return line.learn(free: Array(free[first...] + free[..<first]), at: redlock.now)
    }

    private var quorum: Quorum { Quorum(nodes: redlock.nodes.count) }

    /// How many keys of each group exist, at a majority of the nodes: those that answer first.
    private func existing(_ groups: [[[UInt8]]]) async -> [[Int64]]? {
        guard !redlock.isClosed else { return nil }
        let nodes = redlock.nodes
        let commands = groups.map { [Array("EXISTS".utf8)] + $0 }
        let (answers, answer) = AsyncStream.makeStream(of: [RESPValue]?.self)
        for node in nodes { Task(executorPreference: redlock.taskExecutor) { answer.yield(try? await node.commands(commands)) } }
        var (all, heard, silent) = ([[Int64]](), 0, 0)
        for await replies in answers {
            heard += 1
            if replies == nil { silent += 1 }
            let counts: [Int64]? = replies?.compactMap { if case .integer(let count) = $0 { count } else { nil } }
            if let counts, counts.count == commands.count { all.append(counts) }
            if all.count == quorum.needed || heard == nodes.count { break }
        }
        if heard - silent >= quorum.needed { line.note(isCutOff: false) } else if silent > quorum.spare { line.note(isCutOff: true) }
        return all.count == quorum.needed ? all : nil
    }
}
