/// Something without which a checker could not fail: a kind of event, or a time at which no fault excuses a violation.
///
/// The history itself shows whether a need is met. If one is not, the checker's verdict is unknown.
package struct Need: Hashable, Sendable {
    /// What is wrong with a history that does not meet the need. It also identifies the need.
    package let lack: String
    let isMet: @Sendable (Search) -> Bool

    init(lack: String, isMet: @escaping @Sendable (Search) -> Bool) {
        self.lack = lack
        self.isMet = isMet
    }

    /// A need for at least one event of some kind.
    static func event(lack: String, _ matches: @escaping @Sendable (Operation.What) -> Bool) -> Need {
        Need(lack: lack) { search in search.operations.contains { matches($0.what) } }
    }

    package static func == (left: Need, right: Need) -> Bool { left.lack == right.lack }

    package func hash(into hasher: inout Hasher) { hasher.combine(lack) }
}

// What a run has to record.
extension Need {
    /// Each key that a node stores or deletes.
    package static let keys = event(lack: "the nodes' keys were not recorded") { if case .stored = $0 { true } else { false } }
    /// Events inside a client: attempts, queue entries, and the exact starts of bodies.
    package static let steps = event(lack: "the clients' steps were not recorded") { if case .tried = $0 { true } else { false } }
    /// The settings, and each fault that may have kept a process from the nodes. A run on real servers tells these only at its end.
    package static let impairments = againstTruth(lack: "the settings and faults were not recorded") { _, _ in true }
    package static let healing = event(lack: "the run was never healed") { if case .healed = $0 { true } else { false } }
    package static let keySearch = event(lack: "nobody looked for leftover keys") { $0 == .keysSearched }
    package static let callLimits = event(lack: "no call's limits were recorded") { if case .limits = $0 { true } else { false } }
    package static let outageReports = event(lack: "no client's outage was recorded") { $0 == .reportsOutage || $0 == .reportsReady }
}

// What has to happen in a run.
extension Need {
    static let grants = Need(lack: "no lock was granted") { !$0.leases.isEmpty }
    static let fencingTokens = Need(lack: "no lock had a fencing token") { search in search.leases.contains { $0.fence > 0 } }
    static let writes = event(lack: "nothing was written to the resource") { $0 == .wrote }
    static let bodies = event(lack: "no closure began") { $0 == .entered }
    static let forcedReleases = event(lack: "no lock was released by force") { if case .takenAway = $0 { true } else { false } }
    static let shutdowns = event(lack: "no client was shut down") { if case .closed = $0 { true } else { false } }
    static let flushes = Need(lack: "no held lock was flushed") { search in
        search.leases.contains { $0.flushedAt == $0.reliedOnUntil && $0.grantedAt < $0.reliedOnUntil }
    }
    static let orderedWaiters = event(lack: "no waiter was promised an order") { if case .waits = $0 { true } else { false } }
    static let simultaneousCalls = event(lack: "the clients did not all ask simultaneously") { $0 == .allAskAtOnce }
    static let stalls = event(lack: "no busy lock's servers stalled") { $0 == .stallEnds }
    package static let refusals = event(lack: "no server returned errors while a client waited") { $0 == .isFreeAfterRefusal }
    static let jobs = Need(lack: "there was no job") { !$0.jobs.isEmpty }
}
