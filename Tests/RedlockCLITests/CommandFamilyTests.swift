import Foundation
import TestSupport
import Testing

@testable import RedlockCLI

/// In these tables, our caller's group is 5, `redlock` is process 6, the command is 10, and its step is 20.
@Suite("Which processes belong to the command of redlock run", .takesTurns)
struct CommandFamilyTests {
    private func process(_ pid: pid_t, parent: pid_t = 1, group: pid_t, start: Int64 = 0, isAlive: Bool = true, isStopped: Bool = false)
        -> ProcessEntry
    {
        ProcessEntry(identity: .init(pid: pid, start: start), parent: parent, group: group, isAlive: isAlive, isStopped: isStopped)
    }

    /// The steps at the command's end, if `before` ran beside it when it was signalled.
    private func targets(before: [ProcessEntry], after: [ProcessEntry]? = nil, gap: Duration = .seconds(3600)) -> Set<pid_t> {
        let ours = [process(5, group: 5), process(6, parent: 5, group: 5), process(7, parent: 6, group: 7)]
        let start = ContinuousClock.now
        var family = CommandFamily()
        family.update(from: ours + before + [process(10, parent: 6, group: 10)], commandGroup: 10, adopted: [], at: start)
        family.update(from: ours + (after ?? before), commandGroup: nil, adopted: [], at: start + gap)
        return family.stepTargets
    }

    private var step: [ProcessEntry] { [process(20, parent: 10, group: 20), process(21, parent: 20, group: 20)] }

    @Test func `steps are found at any depth, also below an orphan in a step's group`() {
        #expect(targets(before: step + [process(22, group: 20), process(8, parent: 22, group: 8)]) == [-20, -8])
    }

    @Test func `a group stays the command's while a known process is in it`() {
        #expect(targets(before: step, after: [process(21, group: 20), process(22, group: 20)]) == [-20])
    }

    @Test func `a polled group keeps a process that its last known member has left behind, unless it has a new founder`() {
        #expect(targets(before: step, after: [process(22, group: 20)], gap: .milliseconds(100)) == [-20])
        #expect(targets(before: step, after: [process(20, group: 20, start: 1)], gap: .milliseconds(100)).isEmpty)
    }

    @Test func `reused numbers are not the command's`() {
        #expect(targets(before: step, after: [process(20, group: 20, start: 1), process(10, group: 10, start: 1)]).isEmpty)
        #expect(targets(before: step, after: [process(21, group: 20, start: 1)]).isEmpty)
    }

    @Test func `a step is signalled alone in a group whose founder is foreign or unknown`() {
        #expect(targets(before: [process(20, parent: 10, group: 5), process(31, parent: 10, group: 30)]) == [20, 31])
    }

    @Test func `a zombie is not waited for`() {
        #expect(targets(before: step, after: [process(20, group: 20, isAlive: false)]).isEmpty)
    }

    @Test func `a script comes before its step, whatever their numbers`() {
        let table = [
            process(8, parent: 20, group: 8, start: 2), process(10, group: 10), process(20, parent: 10, group: 20, start: 1),
            process(21, parent: 20, group: 20, start: 4), process(30, parent: 8, group: 30, start: 3),
        ]
        var family = CommandFamily()
        family.update(from: table, commandGroup: 10, adopted: [], at: .now)
        #expect(family.stepTargetsByAge == [-20, -8, -30])
    }

    /// Process 30 leads a group with process 31. One of them ignores SIGHUP, and later starts process 40.
    @Test(arguments: [30, 31] as [pid_t])
    func `a nohup job is spared with its own group and descendants, but not a step that ignores SIGHUP only later`(server: pid_t) {
        var table = [process(10, group: 10), process(30, parent: 10, group: 30), process(31, parent: 10, group: 30)] + step
        let nohup = SignalDispositions(ignored: 1 << (SIGHUP - 1), caught: 0)
        for index in table.indices where table[index].pid == server { table[index].dispositions = nohup }
        var family = CommandFamily()
        family.update(from: table, commandGroup: 10, adopted: [], at: .now)
        #expect(family.stepTargets == [-20, -30])
        family.spareNohupJobs()
        let others: Set<pid_t> = server == 30 ? [-20] : [-20, 30]
        #expect(family.stepTargets == others)
        for index in table.indices { table[index].dispositions = nohup }
        family.update(from: table + [process(40, parent: server, group: 40)], commandGroup: 10, adopted: [], at: .now)
        #expect(family.stepTargets == others)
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
