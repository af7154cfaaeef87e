import RedlockCore

/// Why the testing kit has ended a test, and what to change.
struct TestFleetError: Error, CustomStringConvertible {
    let description: String

    static let unsupported = TestFleetError(description: "this Swift runtime has no hook for tasks, so there is no virtual time")

    /// The test waits forever.
    static func timeout(after limit: Duration, clock: Duration, skipsIdleTime: Bool, nodes: [FleetNode]) -> TestFleetError {
        let locks = Set(nodes.flatMap(\.waitedFor).map(\.name)).sorted().map { "\"\($0)\"" }
        let missing = nodes.filter { !$0.isUp || $0.isPaused }.map(\.url)
        let remedy = skipsIdleTime ? "Allow more with waiting:" : "Pass skipsIdleTime: true, let time pass with advance(by:)"
        return TestFleetError(
            description: """
                the test still waits after \(Nanoseconds(limit)), and its clock shows \(Nanoseconds(clock).wholeMilliseconds) ms. \
                \(locks.isEmpty ? "No client waits for a lock" : "Clients wait for the lock \(locks.joined(separator: ", "))"). \
                \(missing.isEmpty ? "" : "Killed or paused: \(missing.sorted().joined(separator: ", ")). ")\
                \(remedy), or end a lock with free(_:). Task.sleep takes real time, so let your code sleep on fleet.clock.
                """)
    }

    /// A task keeps the thread of the test busy, so that the clock can't move.
    static func busyLoop(for limit: Duration, clock: Duration) -> TestFleetError {
        TestFleetError(
            description: """
                a task has run for \(Nanoseconds(limit)) without waiting for time to pass, and the clock shows \
                \(Nanoseconds(clock).wholeMilliseconds) ms. Virtual time moves only while all tasks wait, so a loop around a fake that \
                returns at once never ends. Let the loop or the fake sleep on fleet.clock.
                """)
    }
}
