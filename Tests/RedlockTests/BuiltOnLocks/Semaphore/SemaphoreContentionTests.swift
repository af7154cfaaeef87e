import Redlock
import RedlockTesting
import TestSupport
import Testing

/// Under contention, a semaphore keeps its permits busy, serves each client's calls in order, and sends few commands.
///
/// In these tests, 16 tasks of 8 clients compete for 4 permits, and hold each for 1 ms.
@Suite(.takesTurns, .timeLimit(.minutes(5))) struct SemaphoreContentionTests {
    private static let permits = 4
    private static let hold = Duration.milliseconds(1)
    /// The round trip to each of the three nodes.
    private static let roundTrips: [Duration] = [.microseconds(220), .microseconds(240), .microseconds(260)]
    private static let warmUp = Duration.milliseconds(20)
    private static let window = Duration.milliseconds(100)

    /// What the tasks have observed since the end of the warm-up.
    private struct Observations {
        var grants = 0
        /// Grants to a call while an earlier call of the same client was still waiting.
        var overtakes = 0
    }

    /// Takes and releases permits until the task is cancelled.
    ///
    /// - Parameter waitingTasks: the tasks of this client that wait for a permit, in the order of their calls.
    private static func cycle(
        task: Int, on semaphore: RedlockSemaphore, in fleet: TestFleet, waitingTasks: Shared<[Int]>, observations: Shared<Observations>
    ) async throws {
        while true {
            waitingTasks.withLock { $0.append(task) }
            try await semaphore.withPermit { _ in
                let hasOvertaken = waitingTasks.withLock { tasks in
                    defer { tasks.removeAll { $0 == task } }
                    return tasks.first != task
                }
                observations.withLock { observations in
                    observations.grants += 1
                    if hasOvertaken { observations.overtakes += 1 }
                }
                try await fleet.clock.sleep(for: hold)
            }
        }
    }

    @Test(arguments: LongChecks.cases([false, true]))
    func `a waiting call keeps its queue position when its client releases a permit`(freezesOneNode: Bool) async throws {
        try await TestFleet.inVirtualTime(nodes: 3, seed: 1) { fleet in
            for node in 1...3 { await fleet.delay(node: node, by: Self.roundTrips[node - 1]) }
            var semaphores: [RedlockSemaphore] = []
            for _ in 0..<8 { semaphores.append(try await fleet.connectedClient().semaphore("pool", permits: Self.permits)) }
            let observations = Shared(Observations())
            let tasks = semaphores.flatMap { semaphore in
                let waitingTasks = Shared<[Int]>([])
                return (0..<2).map { task in
                    Task {
                        try await Self.cycle(task: task, on: semaphore, in: fleet, waitingTasks: waitingTasks, observations: observations)
                    }
                }
            }
            await fleet.advance(by: Self.warmUp)
            if freezesOneNode { await fleet.pause(node: 1) }
            observations.withLock { $0 = Observations() }
            let commandsBefore = await fleet.commands()
            await fleet.advance(by: Self.window)
            let commands = await fleet.commands() - commandsBefore
            let observed = observations.withLock { $0 }
            for task in tasks { task.cancel() }

            // At best, the turnstile changes hands once in two round trips to a quorum.
            let mostGrants = Self.window / (Self.roundTrips[freezesOneNode ? 2 : 1] * 2)
            #expect(Double(observed.grants) >= 0.97 * mostGrants)
            #expect(observed.overtakes == 0)
            let answeringNodes = freezesOneNode ? 2 : 3
            // The window may end in the middle of a turn. Each turn has two checks of the marker, and some check for evictions.
            #expect(commands <= 15 * answeringNodes * (observed.grants + 1))
        }
    }
}
