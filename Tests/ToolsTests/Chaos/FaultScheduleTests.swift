import TestSupport
import Testing

@testable import RedlockChaos

@Suite(.takesTurns) struct FaultScheduleTests {
    private func schedule(_ seed: UInt64, milliseconds: Int64 = 120_000) -> FaultSchedule {
        FaultSchedule(FaultKind.all, milliseconds: milliseconds, ttl: 1_000, quarantine: 4_000, seed: seed)
    }

    @Test("A seed always gives the same faults, and another seed others")
    func seeded() {
        #expect(schedule(7).faults == schedule(7).faults)
        #expect(schedule(7).faults != schedule(8).faults)
    }

    @Test(
        "Every kind of fault comes, at most three faults are in force, none meets itself, and all end in time",
        arguments: 1...50 as ClosedRange<UInt64>)
    func wellFormed(seed: UInt64) {
        let faults = schedule(seed).faults
        #expect(Set(faults.map(\.kind)) == Set(FaultKind.all.indices))
        for (index, fault) in faults.enumerated() {
            #expect(fault.duration > 0 && fault.at + fault.duration <= 120_000)
            let inForce = faults[..<index].filter { $0.at + $0.duration > fault.at }
            #expect(inForce.count < 3)
            #expect(!inForce.contains { $0.kind == fault.kind })
            let last = faults[..<index].last { $0.kind == fault.kind }
            if let last, FaultKind.all[fault.kind].emptiesMajority { #expect(fault.at >= last.at + last.duration + 4_000) }
        }
    }

    @Test("Without kinds there are no faults")
    func none() {
        #expect(FaultSchedule([], milliseconds: 10_000, ttl: 1_000, quarantine: 4_000, seed: 1).faults.isEmpty)
    }

    @Test("Faults are chosen by name or by what Redlock promises")
    func names() throws {
        #expect(try FaultKind.named("all").count == FaultKind.all.count)
        #expect(try FaultKind.named("kill,partition,kill").map(\.name) == ["kill", "partition"])
        #expect(try FaultKind.named("none").isEmpty)
        #expect(try FaultKind.named("outside").allSatisfy { $0.breaks != nil })
        #expect(throws: (any Error).self) { try FaultKind.named("kil") }
        #expect(try FaultKind.named("watched").allSatisfy(\.isWatched))
        let names = (FaultKind.all + FaultKind.watched).map(\.name)
        #expect(Set(names).count == names.count)
    }
}
