import CommandOutput
import RedlockCore
import RedlockHistory
import RedlockNode

/// What a failover run adds to the summary and to verdict.json. The properties are JSON keys, and times are in seconds.
struct FailoverReport: Encodable {
    let kind: FailoverPlan.Kind
    let maxTTL: Double
    /// D: how long the node's name may still lead to a former primary.
    let delay: Double
    /// The pause that the rules demand of a new primary. A measured pause also has the time until the failover.
    let requiredPause: Double
    let exclusiveGrants, sharedGrants, permitGrants: Int

    /// Nil unless the run was on a node that fails over.
    init?(_ run: RunResult) {
        guard let failover = run.plan.failover else { return nil }
        kind = failover.kind
        maxTTL = Nanoseconds(run.plan.maxTTL).fractionalSeconds
        delay = Nanoseconds(failover.delay).fractionalSeconds
        requiredPause = failover.timing(maxTTL: run.plan.maxTTL).pause.fractionalSeconds
        let leases = run.history.leases
        sharedGrants = leases.count { !$0.isAlone }
        // The history names a permit `semaphore#slot`.
        permitGrants = leases.count { $0.resource.contains("#") }
        exclusiveGrants = leases.count - sharedGrants - permitGrants
    }

    /// The lines of the text summary: the grants by kind, and a table of the pauses that these faults caused.
    func lines(_ faults: [FaultRecord]) -> [String] {
        var table = Table("FAULT", .right("PAUSE"), "NEW PRIMARY", "HOLDER", "")
        for fault in faults {
            let holder = fault.isLockKept.map { $0 ? "kept" : "lost" } ?? "–"
            table.add(fault.kind, fault.pause?.duration.latency ?? "–", fault.succession ?? "–", holder, fault.detail)
        }
        return [
            "\(exclusiveGrants) exclusive locks, \(sharedGrants) locks in shared mode, \(permitGrants) permits",
            "\(kind.rawValue) with maxTTL \(maxTTL) s and a delay of \(delay) s: a new primary that may be missing locks pauses for \(requiredPause) s",
        ] + table.lines()
    }
}

extension Nanoseconds {
    /// The span in seconds, to the millisecond.
    var fractionalSeconds: Double { Double(wholeMilliseconds) / 1_000 }
}
