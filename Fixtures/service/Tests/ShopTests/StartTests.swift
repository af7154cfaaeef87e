import Foundation
import InMemoryLogging
import Logging
import RedlockTesting
import Testing

@testable import Shop

/// Each test runs `main` in a separate process, in real time. A simulated node stands in for the ledger, which these tests never read.
@Suite struct StartTests {
    @Test func `a process that starts while the ledger is down waits for it`() async {
        await #expect(processExitsWith: .success) {
            alarm(120)  // terminates this process if it hangs
            let log = InMemoryLogHandler()
            LoggingSystem.bootstrap { _ in log }
            let fleet = try await TestFleet(nodes: 2)
            setenv("REDLOCK_NODES", fleet.urls[0], 1)
            setenv("LEDGER", fleet.urls[1], 1)
            setenv("PORT", "0", 1)
            await fleet.kill(node: 2)

            Task {
                try await log.wait(for: "waiting for the ledger")
                try await fleet.restart(node: 2)
                try await log.wait(for: "Server started")
                exit(0)
            }
            await Main.main()
            Issue.record("the process has given up")
        }
    }

    @Test func `a wrong setting ends the process with a message, and not with a crash`() async {
        let result = await #expect(processExitsWith: .exitCode(1), observing: [\.standardErrorContent]) {
            alarm(120)
            let fleet = try await TestFleet(nodes: 1)
            setenv("REDLOCK_NODES", fleet.urls[0], 1)
            setenv("LEDGER", "ftp://127.0.0.1", 1)
            await Main.main()
        }
        let output = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
        #expect(output.contains("critical shop"))
    }
}

extension InMemoryLogHandler {
    fileprivate func wait(for text: String) async throws {
        while !entries.contains(where: { "\($0.message)".contains(text) }) { try await Task.sleep(for: .milliseconds(10)) }
    }
}
