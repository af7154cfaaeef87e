import Logging
import RedlockCore

/// How many more servers may fail. Operators are told once of each change, before callers notice.
struct HealthReporter {
    enum Level { case safe, fragile, down }

    private(set) var level = Level.safe
    private(set) var checkAt = Instant.distantFuture
    var areClocksApart = false
    /// The nodes of which the log says that they are connected but cannot vote.
    private var failing = NodeSet.empty

    /// Plans a check, unless an earlier one is planned.
    mutating func check(by instant: Instant) { checkAt = min(checkAt, instant) }

    /// Returns whether a check is due, and forgets it then.
    mutating func takeCheck(at now: Instant) -> Bool {
        guard now >= checkAt else { return false }
        checkAt = .distantFuture
        return true
    }

    /// Returns whether the failure is news.
    mutating func noteFailure(of node: NodeID) -> Bool {
        defer { failing.insert(node) }
        return !failing.contains(node)
    }

    /// Returns whether the node's failure was in the log.
    mutating func noteRecovery(of node: NodeID) -> Bool {
        defer { failing.remove(node) }
        return failing.contains(node)
    }

    /// - Returns: the news, if there is any.
    mutating func update(voters: Int, of nodes: Int, quorum: Quorum) -> (Logger.Level, Logger.Message)? {
        let before = level
        level = voters < quorum.needed ? .down : voters == quorum.needed && voters < nodes ? .fragile : .safe
        switch (before, level) {
        case (.safe, .safe), (.fragile, .fragile), (.down, .down): return nil
        case (.safe, .fragile): return (.warning, "no further server may fail, or no locks can be taken")
        case (_, .down): return (.warning, "no locks can be taken, because too few servers can vote")
        case (.down, .fragile): return (.notice, "locks can be taken again, but no further server may fail")
        case (.down, .safe): return (.notice, "locks can be taken again")
        case (.fragile, .safe): return (.notice, "enough servers can vote again, so one may fail")
        }
    }
}
