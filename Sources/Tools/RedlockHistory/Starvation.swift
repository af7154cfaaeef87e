package import RedlockCore

/// Decides whether a real machine was too busy for a missed time limit to say anything about the lock.
///
/// Clients that get no CPU take no locks and release no keys, just as faulty ones do. But every run has some stalls, and a correct
/// client outlasts them. So stalls explain a finding only if they fill most of its `Evidence.wait`, and never leave a client the
/// time to recover. If a call waited 20 s in vain, 18 s of stalls explain that, but neither 10 s, nor any stalls before the call.
package struct Starvation {
    /// The times at which all nodes were slow for all processes, which is how a history records a stall of the machine. The pauses
    /// of a few milliseconds that clients record do not count, because they also fill runs in which locks go on.
    private let stalls: Intervals
    private let recovery: Nanoseconds

    package init(in history: History, nodes: Int, recovery: Nanoseconds) {
        var slowTimes: [Int: [Intervals.Interval]] = [:]
        for operation in history.operations where operation.process == Operation.world {
            guard case .impaired(let node, let until, .degraded) = operation.what, until >= operation.at else { continue }
            slowTimes[node, default: []].append(operation.at...until)
        }
        stalls = Intervals(slowTimes.values.flatMap { Intervals($0).all }, depth: nodes)
        self.recovery = recovery
    }

    package func explains(_ evidence: Evidence) -> Bool {
        guard let wait = evidence.wait else { return false }
        let isMostlyStalled = stalls.length(in: wait) > wait.length * 3 / 4
        let hadTimeToRecover = stalls.gaps(in: wait).contains { $0.length >= recovery }
        return isMostlyStalled && !hadTimeToRecover
    }
}
