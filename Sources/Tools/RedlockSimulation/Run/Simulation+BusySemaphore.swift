// Runs in which one process has enough tasks to keep all permits of a semaphore busy, and the others ask now and then.
// Nothing fails, so that the order of the grants can be judged.

extension SimulationOptions {
    static func busySemaphore(drawing random: inout PRNG) -> SimulationOptions {
        var options = SimulationOptions()
        options.workload = .busySemaphore
        options.permits = random.pick([1, 2, 3, 6, 20])
        options.nodes = random.pick([1, 3, 5])
        options.lanes = random.pick([1, 2])
        options.fencing = random.pick([.never, .always])
        options.maxTTL = 4_000_000_000
        options.shortestTTL = 2_000_000_000
        options.hostile = 10_000_000_000
        // Drifting clocks widen the tolerance.
        options.gainMax = 100
        options.extendsByHand = 0
        options.waitInOrder()
        return options
    }
}

extension SimulatedClient {
    func useBusySemaphore() async {
        let isWorker = index == 0
        let longestHold = Int64(options.permits) * 300_000_000
        await withTaskGroup { group in
            for _ in 0..<(isWorker ? options.permits + draw { $0.below(3) } : 1) {
                group.addTask {
                    while now < options.hostile {
                        let waiting = Duration.milliseconds(draw { $0.pick([300, 10_000, 10_000, 10_000]) })
                        await permit(of: "busy", permits: options.permits, ttl: ttl, waiting: waiting, isInOrder: true) {
                            draw { $0.between(0, longestHold) }
                        }
                        if !isWorker { await sleep(draw { $0.between(0, 1_000_000_000) }) }
                    }
                }
            }
        }
    }
}
