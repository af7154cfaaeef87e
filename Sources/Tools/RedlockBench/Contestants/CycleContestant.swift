import Redlock
import RedlockCore
import RedlockNode

/// The contestant for this library: concurrent tasks that acquire and release a lock in a loop.
struct CycleContestant: Contestant {
    /// Acquires and releases a lock once, and returns the time at which the lock was acquired.
    ///
    /// Latencies are measured from `begun`. A cycle may set it to a later time, to exclude its own preparation.
    typealias Cycle = @Sendable (_ task: Int, _ round: Int, _ begun: inout Instant) async throws -> Instant

    let name: String
    let meter: Meter
    var tasks = 1
    /// The executor that the tasks prefer, or nil for Swift's global executor.
    var executor: (any TaskExecutor)?
    let cycle: Cycle

    func run(seconds: Double) async throws -> Trial {
        let start = BootClock.now()
        return try await run(from: start, until: start + Nanoseconds(Int64(seconds * 1e9)))
    }

    /// Begins cycles from now until the deadline, and waits for those under way. Locks acquired before `start` do not count.
    func run(from start: Instant, until deadline: Instant) async throws -> Trial {
        var holds: [Int] = []
        var trial = try await meter.measure {
            try await withThrowingTaskGroup(of: (samples: [Trial.Sample], holds: Int).self) { group in
                for task in 0..<tasks { group.addTask(executorPreference: executor) { try await work(task, from: start, until: deadline) } }
                return try await group.reduce(into: []) { samples, work in
                    samples += work.samples
                    holds.append(work.holds)
                }
            }
        }
        trial.holds = holds
        return trial
    }

    /// Runs the loop of one task. Returns a sample for each cycle, and the number of acquisitions before the deadline.
    private func work(_ task: Int, from start: Instant, until deadline: Instant) async throws -> (samples: [Trial.Sample], holds: Int) {
        var samples = [Trial.Sample]()
        var holds = 0
        // Reserved in advance, so that the growth of the array is not measured.
        samples.reserveCapacity(1_000)
        var begun = BootClock.now()
        while begun < deadline {
            let held = try await cycle(task, samples.count, &begun)
            let done = BootClock.now()
            if held >= start {
                samples.append(Trial.Sample(acquire: (held - begun).count, cycle: (done - begun).count))
                if held < deadline { holds += 1 }
            }
            begun = done
        }
        return (samples, holds)
    }
}

extension CycleContestant {
    /// Makes a contestant with one task, which calls `acquire` and releases the lease immediately.
    init(_ name: String, _ meter: Meter, acquire: @escaping @Sendable () async throws -> Lease) {
        self.init(name: name, meter: meter) { _, _, _ in try await acquire().released() }
    }

    /// Makes a contestant without contention: each task cycles through `resourcesEach` resources of its own.
    ///
    /// - Parameter onCoordinator: whether the tasks run on the client's executor, which avoids thread hops.
    init(
        _ redlock: Redlock, concurrency: Int, name: String = "redlock", resourcesEach: Int = 1, onCoordinator: Bool = false, meter: Meter
    ) {
        let names = (0..<concurrency).map { task in (0..<resourcesEach).map { "bench/\(name)/\(task)/\($0)" } }
        self.init(name: name, meter: meter, tasks: concurrency, executor: onCoordinator ? redlock.executor : nil) { task, round, _ in
            try await redlock.acquire(names[task][round % resourcesEach], ttl: .seconds(10), waiting: .seconds(60)).released()
        }
    }

    /// Makes a contestant without contention whose tasks use `withLock`, each on a resource of its own.
    static func scoped(
        _ redlock: Redlock, concurrency: Int, name: String = "withLock", waitsForRelease: Bool = true, meter: Meter
    ) -> CycleContestant {
        let names = (0..<concurrency).map { "bench/\(name)/\($0)" }
        let options = LeaseOptions(extendsItself: true, waitsForRelease: waitsForRelease)
        return CycleContestant(name: name, meter: meter, tasks: concurrency) { task, _, _ in
            try await redlock.withLock(names[task], ttl: .seconds(10), waiting: .seconds(60), options: options) { _ in BootClock.now() }
        }
    }

    /// Makes a contestant whose tasks call `withLock` without optional arguments, each on a resource of its own. The
    /// lock counts as acquired when the body begins.
    static func defaultWithLock(_ redlock: Redlock, concurrency: Int, meter: Meter) -> CycleContestant {
        let names = (0..<concurrency).map { "bench/withLock/\($0)" }
        return CycleContestant(name: "withLock", meter: meter, tasks: concurrency) { task, _, _ in
            try await redlock.withLock(names[task]) { _ in BootClock.now() }
        }
    }

    /// Makes a contestant whose tasks call `acquire` without optional arguments, each on a resource of its own.
    ///
    /// - Parameter name: part of the keys, so it should be as long as those of the other contestants.
    static func defaultAcquire(_ redlock: Redlock, concurrency: Int, name: String, meter: Meter) -> CycleContestant {
        let names = (0..<concurrency).map { "bench/\(name)/\($0)" }
        return CycleContestant(name: name, meter: meter, tasks: concurrency) { task, _, _ in
            try await redlock.acquire(names[task]).released()
        }
    }
}

extension Lease {
    /// Releases the lease, after `hold` if given. Returns the time of this call, which stands for the time of the
    /// grant.
    func released(after hold: Duration? = nil) async throws -> Instant {
        let held = BootClock.now()
        if let hold { try await Task.sleep(for: hold) }
        await release()
        return held
    }
}
