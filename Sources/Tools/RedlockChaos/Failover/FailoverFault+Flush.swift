import CommandOutput
import RedisServers
import Redlock

extension FailoverFault {
    /// Flushes the primary while a client in this process holds a lock, and records a violation unless it is told to stop.
    ///
    /// Older clients grant locks until they miss the term marker, so one of them could have held this lock (rule C20). The
    /// check does not depend on speed: a lease that outlives the flush by its whole TTL was extended after it.
    static func flushUnderHolder(_ node: some FailoverNode, in plan: RunPlan, log: RunLog) async throws {
        let holder = try await WatchedHolder(of: "flushed", on: node, in: plan)
        try await ending(with: { await holder.end() }) {
            try await node.primary().perform("FLUSHALL")
            let isTold = await eventually(within: plan.maxTTL, every: .milliseconds(50)) { !holder.lease.isValid }
            if !isTold { log.violate("loss told", "FLUSHALL deleted a lock, and its holder renewed it and was not told") }
        }
    }
}
