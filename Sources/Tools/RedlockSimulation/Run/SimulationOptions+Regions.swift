import RedlockCore

extension SimulationOptions {
    /// Lasting distances: each node is in a region of its own, and each process is beside one of the nodes.
    struct Regions: Hashable, Sendable, CustomStringConvertible {
        /// What all processes ask for at the same moments.
        enum Prize: String, Hashable, Sendable { case lock, severalLocks, permit }

        /// The round trip between any two regions.
        private var roundTrips: [[Int64]]
        let longestRoundTrip: Int64
        /// The nodes that are down for the whole hostile phase: the first ones.
        let nodesDown: Int
        /// How far apart the moments are at which the processes ask.
        let stagger: Int64
        let prize: Prize

        init(count: Int, drawing random: inout PRNG) {
            longestRoundTrip = random.pick([30, 80, 150, 150]) * 1_000_000
            nodesDown = random.pick([0, Quorum(nodes: count).spare])
            stagger = random.pick([0, 0, longestRoundTrip / 2])
            prize = random.pick([.lock, .lock, .severalLocks, .permit])
            let shortest = random.pick([longestRoundTrip, longestRoundTrip / 5])
            roundTrips = Array(repeating: Array(repeating: 0, count: count), count: count)
            for one in 0..<count {
                for other in 0..<one {
                    roundTrips[one][other] = random.between(shortest, longestRoundTrip)
                    roundTrips[other][one] = roundTrips[one][other]
                }
            }
        }

        /// What the distance adds to each message between a process and a node.
        func delay(_ process: Int, _ node: Int) -> Int64 { roundTrips[region(of: process)][node] / 2 }

        /// Counts from the last region, so that the first processes are beside nodes that run.
        private func region(of process: Int) -> Int { roundTrips.count - 1 - process % roundTrips.count }

        func outages(lasting span: Int64) -> [Fault] {
            (0..<nodesDown).map { Fault(kind: .crash, at: 0, lasts: span, process: 0, node: $0) }
        }

        /// For `Mutant.arbiterIsNearest`: a reply in which a distant node's run id sorts behind that of the process's own node.
        func favoringOwnNode(_ reply: [UInt8], of node: Int, to process: Int) -> [UInt8] {
            node == region(of: process) ? reply : reply.replacing("run_id:1".utf8, with: "run_id:2".utf8)
        }

        var description: String { ", regions up to \(longestRoundTrip / 1_000_000) ms apart, \(nodesDown) down, asking for \(prize)" }
    }

    var regionsDescription: String { regions?.description ?? "" }

    /// Lets processes in different regions ask for a free lock at the same moments, with the default timeouts.
    mutating func spreadOverRegions(drawing random: inout PRNG) {
        let drawn = self
        self = SimulationOptions()
        nodes = random.pick([3, 5])
        processes = random.pick([2, nodes, nodes, nodes * 2])
        fencing = drawn.fencing
        hasNoWaitQueue = drawn.hasNoWaitQueue
        maxTTL = 10_000_000_000
        shortestTTL = maxTTL
        hostile = 60_000_000_000
        asksAtOnce = true
        extendsByHand = 0
        faultyNodes = Quorum(nodes: nodes).spare
        regions = Regions(count: nodes, drawing: &random)
    }
}
