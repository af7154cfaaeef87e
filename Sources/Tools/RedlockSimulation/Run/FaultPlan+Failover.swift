import RedlockCore
import RedlockNode

extension Fault {
    /// What happens to the two servers of a node when it fails over.
    package struct Failover: Hashable, Sendable, CustomStringConvertible {
        /// The fate of the former primary. It becomes a replica when the fault ends, at the latest.
        package enum FormerPrimary: String, Hashable, Sendable {
            case crashes = "crashes"
            case stepsDown = "steps down"
            /// It does not learn of the promotion, and serves the clients that still reach it: a split brain.
            case goesOn = "goes on"
        }

        /// The data with which the replica is promoted.
        package enum ReplicatedData: String, Hashable, Sendable {
            case current = "all data"
            /// The primary's data of up to half a `maxTTL` ago.
            case lagging = "old data"
            /// The replica has copied nothing, so after a failback it has the term marker of its own earlier term.
            case own = "its own data"
        }

        package var formerPrimary = FormerPrimary.goesOn
        package var data = ReplicatedData.lagging
        /// For how long the name still leads the fault's process to the former primary. At most D (B1).
        package var staleFor: Int64 = 0

        package init() {}

        package var description: String {
            "the replica has \(data.rawValue), the former primary \(formerPrimary.rawValue) and keeps its name for \(staleFor / 1_000_000) ms"
        }
    }

    /// The failovers of a run. Most are far enough apart for a pause to end, and some are followed by a quick failback.
    static func failovers(_ options: SimulationOptions, drawing random: inout PRNG) -> [Fault] {
        let pause = options.failoverTiming.pause.count
        var faults: [Fault] = []
        var at = random.between(0, pause) + (options.admitsFirstTerms ? 0 : pause)
        while at < options.hostile {
            // Two holders need a quorum that has lost the lock, so nodes often fail over together.
            let first = random.below(options.failoverNodes)
            let count = random.pick([1, options.failoverNodes, options.failoverNodes])
            let process = random.below(options.processes)
            var failover = Failover()
            failover.formerPrimary = random.pick([.crashes, .stepsDown, .goesOn, .goesOn])
            failover.data = random.pick([.current, .lagging, .lagging, .own])
            failover.staleFor = random.pick([options.failoverDelay, options.failoverDelay, random.between(0, options.failoverDelay)])
            let lasts = random.between(1_000_000, pause * 2)
            for node in first..<first + count {
                var fault = Fault(kind: .failOver, at: at, lasts: lasts, process: process, node: node % options.failoverNodes)
                fault.failover = failover
                faults.append(fault)
            }
            let isFailback = random.chance(1, in: 4)
            at += isFailback ? random.between(1_000_000, random.pick([pause / 20, pause])) : random.between(pause * 5 / 4, pause * 5 / 2)
        }
        return faults
    }
}
