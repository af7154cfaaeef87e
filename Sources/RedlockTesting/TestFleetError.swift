import RedlockCore

/// A test in virtual time waits forever. Says what for.
struct TestTimeout: Error, CustomStringConvertible {
    let description: String

    /// - Parameter clock: what the clock of the test shows.
    init(after limit: Duration, at clock: Duration, _ nodes: [FleetNode]) {
        let locks = Set(nodes.flatMap(\.waitedFor).map(\.name)).sorted().map { "\"\($0)\"" }
        let missing = nodes.filter { !$0.isUp || $0.isPaused }.map(\.url)
        description = """
            the test still waits after \(Nanoseconds(limit)), and its clock shows \(Nanoseconds(clock).wholeMilliseconds) ms. \
            \(locks.isEmpty ? "No client waits for a lock" : "Clients wait for the lock \(locks.joined(separator: ", "))"). \
            \(missing.isEmpty ? "" : "Killed or paused: \(missing.sorted().joined(separator: ", ")). ")\
            Let time pass with advance(by:), or end a lock with free(_:). Task.sleep takes real time, so let your code sleep on fleet.clock.
            """
    }
}
