import Redlock
import RedlockNode
import RedlockTesting
import Synchronization
import TestSupport
import Testing

/// The machines that take part in one job, and all of its runs.
final class JobDeployment: Sendable {
    /// One call of a job's body.
    struct Run: Sendable {
        let machine: Int
        /// The number of the run's period, from 0 at the start of the test.
        let period: Int
        /// The start of the period, counted from the start of the test.
        let periodStart: Duration
        let attempt: Int
        let missedPeriods: Int
        let began: Duration
        var isCompleted = false
    }

    private static let firstPeriodStart = Duration.seconds(1_800_000_000)

    let log = RecordedLog()
    private let fleet: TestFleet
    private let period: Duration
    private let limits: Redlock.JobLimits
    private let configuration: RedlockConfiguration
    private let work: @Sendable (Run) async throws -> Void
    private let processes = Mutex<[Int: (redlock: Redlock, task: Task<Void, any Error>)]>([:])
    private let state = Mutex<(runs: [Run], active: Set<Int>, dead: Set<Int>)>(([], [], []))

    init(
        _ fleet: TestFleet, period: Duration, limits: Redlock.JobLimits = .init(), configuration: RedlockConfiguration? = nil,
        work: @escaping @Sendable (Run) async throws -> Void = { _ in }
    ) {
        self.fleet = fleet
        self.period = period
        self.limits = limits
        self.configuration = configuration ?? fleet.configuration
        self.work = work
    }

    var runs: [Run] { state.withLock(\.runs) }
    var completedPeriods: [Int] { runs.filter(\.isCompleted).map(\.period) }

    /// Starts a process on a machine whose wall clock is ahead by `skew`, perhaps with a schedule of its own.
    func start(_ machine: Int, skew: Duration = .zero, period: Duration? = nil, offset: Duration = .zero) throws {
        let real = ClientEnvironment.current
        var skewed = ClientEnvironment(
            now: real.now, wallClock: { real.wallClock() + skew.components.seconds * 1_000_000 }, entropy: real.entropy,
            transport: real.transport, runUserCode: real.runUserCode, makeEventLoop: real.makeEventLoop)
        skewed.taskExecutor = real.taskExecutor
        skewed.heartbeatInterval = real.heartbeatInterval
        let redlock = try ClientEnvironment.$current.withValue(skewed) {
            try Redlock(configuration: configuration, logger: log.logger)
        }
        let task = Task(executorPreference: real.taskExecutor) {
            try await redlock.every(period ?? self.period, "report", offset: offset, limits: self.limits) {
                try await self.run($0, on: machine)
            }
        }
        processes.withLock { $0[machine] = (redlock, task) }
    }

    private func run(_ job: Redlock.JobRun, on machine: Int) async throws {
        let run = Run(
            machine: machine, period: Int(((job.periodStart - Self.firstPeriodStart) / period).rounded()),
            periodStart: job.periodStart - Self.firstPeriodStart, attempt: job.attempt,
            missedPeriods: job.missedPeriods, began: fleet.elapsed)
        let index = state.withLock { state in
            #expect(state.active.subtracting(state.dead).isEmpty, "the job runs beside itself")
            state.active.insert(machine)
            state.runs.append(run)
            return state.runs.count - 1
        }
        defer { _ = state.withLock { $0.active.remove(machine) } }
        try await work(run)
        state.withLock { $0.runs[index].isCompleted = !$0.dead.contains(machine) }
    }

    /// Freezes a process for the rest of the test, which is how its death looks to the others.
    func crash(_ machine: Int) async {
        guard let process = processes.withLock({ $0.removeValue(forKey: machine) }) else { return }
        state.withLock { _ = $0.dead.insert(machine) }
        await fleet.pause(process.redlock)
    }

    /// Freezes a process while `body` runs.
    func freeze(_ machine: Int, during body: () async throws -> Void) async throws {
        let redlock = try #require(processes.withLock { $0[machine]?.redlock })
        await fleet.pause(redlock)
        try await body()
        await fleet.resume(redlock)
    }

    /// Makes a change as an operator does, with a client of its own.
    @discardableResult
    func change(_ change: JobChange) async throws -> JobChange.Outcome {
        try await withClient(of: fleet, { $0 = configuration }) { try await $0.change(job: "report", change, waiting: .seconds(10)) }
    }

    /// The job's record, as the nodes store it.
    func record() async throws -> JobRecord {
        // A repair changes nothing unless the record is from the future.
        guard case .unchanged(let record) = try await change(.repair) else { throw NoSoundRecord() }
        return record
    }

    private struct NoSoundRecord: Error {}

    func stop(_ machine: Int) async throws {
        guard let process = processes.withLock({ $0.removeValue(forKey: machine) }) else { return }
        process.task.cancel()
        try await process.task.value
        await process.redlock.shutdown()
    }

    func stopAll() async throws {
        for machine in processes.withLock({ $0.keys.sorted() }) { try await stop(machine) }
    }
}
