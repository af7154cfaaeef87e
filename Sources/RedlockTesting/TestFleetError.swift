import RedlockCore

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// The error with which the testing kit fails a test. Its description names the cause and the remedy.
struct TestFleetError: LocalizedError, CustomStringConvertible {
    let description: String
    var errorDescription: String? { description }

    static let unsupported = TestFleetError(description: "this Swift runtime has no hook for tasks, so there is no virtual time")

    /// The error for a start date or a clock step that is out of `InProcessNode.clockRange`.
    static func clockOutOfRange(_ cause: String) -> TestFleetError {
        TestFleetError(description: "\(cause) would set a node's clock outside of the years 1971 to 2099")
    }

    /// The error for a test that has exceeded its real-time limit. It lists the awaited locks and the faulty nodes.
    static func timeout(
        after limit: Duration, clock: Duration, skipsIdleTime: Bool, nodes: [InProcessNode], hasFrozenClient: Bool
    ) -> TestFleetError {
        let frozenClient = "A client is paused, so none of its calls can return: end that with resume(_:) or kill(_:). "
        let locks = nodes.flatMap(\.waitedFor).map(\.name).distinctNames.map { "\"\(Quoting.oneLine($0))\"" }
        let faultyNodes = nodes.filter { !$0.isUp || $0.isFrozen }.map(\.url)
        let remedy = skipsIdleTime ? "Allow more with waiting:" : "Pass skipsIdleTime: true, let time pass with advance(by:)"
        return TestFleetError(
            description: """
                the test still waits after \(Nanoseconds(limit)), and its clock shows \(Nanoseconds(clock).wholeMilliseconds) ms. \
                \(hasFrozenClient ? frozenClient : "")\
                \(locks.isEmpty ? "No client waits for a lock" : "Clients wait for the lock \(locks.joined(separator: ", "))"). \
                \(faultyNodes.isEmpty ? "" : "Killed or paused: \(faultyNodes.sorted().joined(separator: ", ")). ")\
                \(remedy), or end a lock with free(_:). Task.sleep takes real time, so let your code sleep on fleet.clock.
                """)
    }

    /// The error for a task that keeps the test's thread busy, so that virtual time cannot advance.
    static func busyLoop(for limit: Duration, clock: Duration) -> TestFleetError {
        TestFleetError(
            description: """
                a task has run for \(Nanoseconds(limit)) without waiting for time to pass, and the clock shows \
                \(Nanoseconds(clock).wholeMilliseconds) ms. Virtual time moves only while all tasks wait, so a loop around a fake that \
                returns immediately never ends. Let the loop or the fake sleep on fleet.clock.
                """)
    }
}
