import Logging
import RedlockCore
import RedlockNode

/// Decides which changes of the nodes' health are logged, so that operators learn of each one once, before calls fail.
struct HealthReporter {
    /// How much redundancy is left.
    enum Level {
        case complete
        /// A node cannot vote, and another may fail.
        case reduced
        /// A node cannot vote, and no other may fail.
        case fragile
        /// There is no quorum.
        case down

        init(votingNodes: Int, of nodes: Int, quorum: Quorum) {
            switch votingNodes {
            case nodes: self = .complete
            case ..<quorum.needed: self = .down
            case quorum.needed: self = .fragile
            default: self = .reduced
            }
        }
    }

    /// The level that was logged last.
    private var level = Level.complete
    /// Since when the nodes have had another level than was logged; nil if they have not.
    private(set) var differsSince: Instant?
    /// When changes in the nodes' health are next logged.
    private(set) var dueAt = Instant.distantFuture
    /// Whether the log has warned that the nodes' clocks are too far apart for fencing.
    var areClocksApart = false
    /// For each node, the server process whose unsafe settings were logged, and the logged warnings.
    private var warned: [NodeID: (runID: String, warnings: Set<NodeWarning>)] = [:]
    /// For each node, the server process whose pause was logged, and when that pause was to end.
    private var pauses: [NodeID: (runID: String?, end: Instant)] = [:]

    /// Records a node's pause, and returns whether it is news. A restarted primary begins its pause again when its replica returns.
    mutating func notePause(of node: NodeID, runID: String?, until end: Instant, at now: Instant) -> Bool {
        guard let logged = pauses.updateValue((runID: runID, end: end), forKey: node) else { return true }
        return logged.runID != runID || logged.end <= now
    }

    /// Records a warning about a server's settings, and returns whether it is new for that server process.
    mutating func noteWarning(_ warning: NodeWarning, about node: NodeID, runID: String) -> Bool {
        if warned[node]?.runID != runID { warned[node] = (runID: runID, warnings: []) }
        return warned[node]?.warnings.insert(warning).inserted == true
    }

    /// Schedules the logging of changes in the nodes' health for `instant`, unless it is scheduled earlier already.
    mutating func schedule(by instant: Instant) { dueAt = min(dueAt, instant) }

    /// Returns whether it is time to log changes in the nodes' health, and clears the scheduled time if so.
    mutating func takeIfDue(at now: Instant) -> Bool {
        guard now >= dueAt else { return false }
        dueAt = .distantFuture
        return true
    }

    /// Records a level that is not logged yet, because it may pass in a moment.
    mutating func observe(_ current: Level, at now: Instant) { differsSince = current != level ? differsSince ?? now : nil }

    /// Returns the message to log if the level has changed since the last one.
    mutating func update(to current: Level) -> (Logger.Level, Logger.Message)? {
        let before = level
        level = current
        differsSince = nil
        guard current != before else { return nil }
        // Users alert on the text of these warnings (Monitoring.md#log-based-alerts), so rewording one would silence their alert.
        switch (before, current) {
        case (_, .down): return (.warning, "no locks can be taken")
        case (.down, .fragile): return (.notice, "locks can be taken again, but no further server may fail")
        case (.down, _): return (.notice, "locks can be taken again")
        case (_, .fragile): return (.warning, "locks still work, but no further server may fail")
        case (.complete, .reduced): return (.warning, "a node cannot vote, but locking continues")
        case (_, .reduced): return (.notice, "enough servers can vote again, so one may fail")
        case (_, .complete): return (.notice, "all nodes vote again")
        }
    }
}
