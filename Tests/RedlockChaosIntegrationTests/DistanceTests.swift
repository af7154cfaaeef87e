import FaultyLinks
import Foundation
import NIOCore
import RedisServers
import TestSupport
import Testing

/// The `redlock` command with real servers that are far away.
@Suite(.takesTurns, .timeLimit(.minutes(3)))
struct DistanceTests {
    /// Runs `body` with a function that runs the command.
    ///
    /// - Parameter delays: for each node, how many milliseconds a message takes in each direction.
    private func away(
        _ delays: [Int64], _ body: (_ redlock: ([String]) async throws -> (status: Int32?, output: String)) async throws -> Void
    ) async throws {
        try await withRedisFleet(delays.count) { fleet in
            let proxy = try await FaultProxy(clients: 1, nodePorts: fleet.servers.map(\.port))
            for (node, delay) in delays.enumerated() { await proxy.links[0][node].begin(1, LinkCondition(delay: .milliseconds(delay))) }
            let variables = ["REDLOCK_NODES": proxy.urls(for: 0).joined(separator: ",")]
            do {
                let admission = try await ChaosProgram.run(
                    ["admit", "--yes"], of: "redlock", ["REDLOCK_NODES": fleet.urls.joined(separator: ",")])
                #expect(admission.status == 0, "\(admission)")
                try await body { try await ChaosProgram.run($0, of: "redlock", variables) }
            } catch { Issue.record(error) }
            await proxy.stop()
        }
    }

    @Test("All commands agree without an option", .long, arguments: [[150, 150, 150], [0, 300, 0]] as [[Int64]])
    func agreement(delays: [Int64]) async throws {
        try await away(delays) { redlock in
            let run = try await redlock(["run", "x", "--", "true"])
            #expect(run.status == 0, "\(run)")
            let expected = [
                (["status"], "3 of 3 nodes respond"), (["inspect", "x"], "free"), (["list"], "0 locks"), (["doctor"], "all 3 respond"),
                (["watch", "--count", "2", "--interval", "100ms"], "3 of 3 nodes vote"),
            ]
            for (command, words) in expected {
                let result = try await redlock(command)
                // One node that is too slow is a problem for the doctor, and the others can do without it.
                let isSlow = delays.contains(300)
                if isSlow, command == ["doctor"] { continue }
                #expect(result.status == 0 && result.output.contains(words), "\(command) \(result)")
            }
            let admit = try await redlock(["admit", "--yes"])
            #expect(admit.output.contains("locks can be acquired"), "\(admit)")
        }
    }

    @Test("Nodes that are too slow for votes are called slow, and the option that is shown helps")
    func tooSlow() async throws {
        try await away([300, 300, 300]) { redlock in
            let status = try await redlock(["status"])
            #expect(status.status == 69 && status.output.contains("3 of 3 nodes respond, 0 vote"), "\(status)")
            #expect(status.output.contains("too slow"), "\(status)")
            // A stall of the proxy lengthens the measured round trip, and so the advice. `DiagnosisTests` checks its exact value.
            let advice = status.output.firstMatch(of: /use\s+--timeout\s+(\d+s)/)
            let timeout = try #require(advice, "\(status)").1
            for command in [["status"], ["run", "x", "--", "true"], ["doctor"]] {
                let helped = try await redlock([command[0], "--timeout", String(timeout)] + command.dropFirst())
                #expect(helped.status == 0, "\(command) \(helped)")
            }
        }
    }
}
