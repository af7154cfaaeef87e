import Foundation
import TestSupport
import Testing

@testable import RedlockCLI

/// In these tables, `redlock` is process 6, the command is 10, and its step is 20.
@Suite("How redlock run suspends its command", .takesTurns)
struct CommandSuspensionTests {
    private func process(_ pid: pid_t, parent: pid_t, group: pid_t, isStopped: Bool = false) -> ProcessEntry {
        ProcessEntry(identity: .init(pid: pid, start: 0), parent: parent, group: group, isStopped: isStopped)
    }

    /// Process 11 ignores Ctrl-Z. The step 20 is a nested run, and process 30 is its command.
    @Test(arguments: [true, false])
    func `a suspension forces what ignores it, but leaves a nested run to stop its own command`(doesNestedRunStop: Bool) {
        let start = ContinuousClock.now
        var suspension = CommandSuspension(at: start)
        func next(stopped: Set<pid_t>, after time: Duration) -> CommandSuspension.Step {
            let rows: [(pid: pid_t, parent: pid_t, group: pid_t)] = [(10, 6, 10), (11, 10, 10), (20, 10, 20), (30, 20, 30)]
            let living = rows.map { process($0.pid, parent: $0.parent, group: $0.group, isStopped: stopped.contains($0.pid)) }
            return suspension.next(for: living, nestedRuns: [20], commandGroup: 10, at: start + time)
        }
        #expect(next(stopped: [10], after: .zero) == .signal([20: SIGTSTP]))
        #expect(next(stopped: [10], after: .zero) == .signal([:]))
        #expect(next(stopped: [10], after: CommandSuspension.patience) == .signal([11: SIGSTOP]))
        let stopped: Set<pid_t> = doesNestedRunStop ? [10, 11, 20] : [10, 11]
        #expect(next(stopped: stopped, after: CommandSuspension.patience) == .signal([:]))
        #expect(next(stopped: stopped, after: CommandSuspension.limit) == (doesNestedRunStop ? .complete : .failed))
        #expect(Set(suspension.signalled.map(\.pid)) == [11, 20])
    }

    @Test func `a step that a tracer halts counts as stopped only after SIGSTOP`() {
        let start = ContinuousClock.now
        var suspension = CommandSuspension(at: start)
        var step = process(20, parent: 10, group: 20)
        step.isHaltedByTracer = true
        let times = [.zero, .zero, CommandSuspension.patience, CommandSuspension.patience, CommandSuspension.patience]
        let steps = times.map { suspension.next(for: [step], nestedRuns: [], commandGroup: 10, at: start + $0) }
        #expect(steps == [.signal([20: SIGTSTP]), .signal([:]), .signal([20: SIGSTOP]), .signal([:]), .complete])
    }
}
