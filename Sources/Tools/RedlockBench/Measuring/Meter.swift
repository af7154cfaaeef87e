import CMallocCount
import Foundation
import RedisServers
import RedlockCore
import RedlockNode

/// Measures one trial: elapsed time, CPU time of this process and of the servers, and heap allocations.
struct Meter: Sendable {
    let servers: [RedisServer]
    let countsAllocations: Bool

    /// Runs `work` and returns what it cost. The work returns a sample for each of its cycles.
    func measure(_ work: () async throws -> [Trial.Sample]) async rethrows -> Trial {
        // The servers' CPU time is read outside the timed section, because reading /proc takes longer than a cycle.
        // `clock()` returns the CPU time of this process in microseconds.
        let serverCPU = serverCPU
        let begin = BootClock.now()
        let clientCPU = Double(clock())
        let allocations = malloc_count(countsAllocations)
        let samples = try await work()
        let allocated = malloc_count(false) - allocations
        let end = BootClock.now()
        let endCPU = Double(clock())
        var trial = Trial(
            cycles: samples.count, seconds: Double((end - begin).count) / 1e9, clientCPU: endCPU - clientCPU,
            allocations: allocated > 0 ? Int(allocated) : nil, samples: samples)
        if let serverCPU, let endServerCPU = self.serverCPU { trial.serverCPU = endServerCPU - serverCPU }
        return trial
    }

    /// The total CPU time of the running servers in microseconds, or nil if it is unknown for one of them.
    private var serverCPU: Double? {
        let times = servers.compactMap(\.pid).map { ProcessStatistics.cpu(ofServer: $0) }
        return times.isEmpty || times.contains(nil) ? nil : times.compactMap(\.self).reduce(0, +)
    }
}
