import TestSupport
import Testing

@testable import RedlockBench

/// A quantity that was not measured is absent from the report, and meets no target.
@Suite(.takesTurns) struct MetricTests {
    @Test("A trial that measured nothing has no value but its rate")
    func absent() {
        let all = [
            Metric.acquireP50, .acquireP99, .acquireMax, .cycleP50, .clientCPU, .serverCPU, .allocations, .fewestHolds, .mostHolds, .share,
            .memoryBeyondHealthy, .memoryPerLease, .served, .failures, .overlaps,
        ]
        for metric in all { #expect(Spread([metric.value(Trial())])?.median == nil, "\(metric.name)") }
        #expect(Metric.rate.value(Trial(cycles: 0, seconds: 1)) == 0)
    }

    @Test("A target whose figure is missing fails, except in a quick run")
    func missing() {
        for target in Target.all {
            let verdict = target.verdict(in: Results())
            #expect(verdict.isMet == nil && !verdict.passes(isQuick: false) && verdict.passes(isQuick: true))
        }
    }

    @Test("The default withLock comes first among workloads and targets, and every target belongs to a workload")
    func order() {
        #expect(Workload.all.prefix(2).map(\.name) == ["W0", "ONE"])
        #expect(Target.all.first?.workload == "W0")
        #expect(Set(Target.all.map(\.workload)).isSubset(of: Workload.all.map(\.name)))
    }

    @Test("The target for the memory of a lease accepts 900 bytes, and notices 1,100", arguments: [(900, true), (1_100, false)])
    func leaseMemory(bytes: Int, isMet: Bool) {
        let bench = Bench(isQuick: false)
        bench.workload = "W6"
        bench.report("100,000 leases", [.memoryPerLease], of: [Trial(memory: bytes)])
        #expect(Target.all.compactMap { $0.verdict(in: bench.results).isMet } == [isMet])
    }

    @Test("CPU time is per cycle, and that of the servers is absent if a trial did not measure it")
    func processes() {
        #expect(Spread([Metric.serverCPU.value(Trial(cycles: 10, clientCPU: 20))])?.median == nil)
        #expect(Metric.serverCPU.value(Trial(cycles: 10, serverCPU: 20)) == 2)
        #expect(Metric.clientCPU.value(Trial(cycles: 10, clientCPU: 20)) == 2)
    }
}
