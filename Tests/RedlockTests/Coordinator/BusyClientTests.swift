import Redlock
import RedlockTesting
import TestSupport
import Testing

/// How long calls and extensions wait for a client that cannot send them at once.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct BusyClientTests {
    @Test func `a lease is extended throughout a burst of requests that outlasts its ttl`() async throws {
        try await inEachOrder(nodes: 1, seeds: 0..<1) { fleet in
            let redlock = try await fleet.connectedClient {
                $0.connection.requestLimit = 4
                $0.waiting = .seconds(120)
            }
            await fleet.delay(node: 1, by: .milliseconds(40))
            let ttl = Duration.seconds(1)
            let held = try await redlock.acquire("held", ttl: ttl, options: .extending)
            let startedAt = fleet.elapsed
            let leases = try await withThrowingTaskGroup(of: Lease?.self) { group in
                for number in 0..<300 { group.addTask { try await redlock.tryAcquire("r\(number)", ttl: .seconds(60), options: .manual) } }
                return try await group.reduce(into: []) { $0.append($1) }
            }
            #expect(fleet.elapsed - startedAt > ttl * 2 && leases.allSatisfy { $0 != nil })
            #expect(held.isValid && redlock.statistics.failedExtensions == 0)
            await redlock.shutdown()
        }
    }

    @Test func `a call that gets no turn in time says that there are too many requests`() async throws {
        try await inEachOrder { fleet in
            let redlock = try await fleet.connectedClient {
                $0.connection.requestLimit = 64
                $0.waiting = .milliseconds(1)
            }
            for node in 1...3 { await fleet.delay(node: node, by: .milliseconds(40)) }
            let messages = await withTaskGroup(of: String?.self) { group in
                for number in 0..<100 {
                    group.addTask {
                        do throws(RedlockError) {
                            try await redlock.tryAcquire("r\(number)")?.release()
                            return nil
                        } catch {
                            return error.message
                        }
                    }
                }
                return await group.reduce(into: [String]()) { messages, message in if let message { messages.append(message) } }
            }
            #expect(messages.contains { $0.contains("too many requests wait for the nodes' responses") }, "\(messages.first ?? "no error")")
            await redlock.shutdown()
        }
    }

    @Test func `a call that does not wait gives up on connections after an attempt's time`() async throws {
        try await inEachOrder { fleet in
            for node in 1...3 { await fleet.pause(node: node) }
            try await withClient(of: fleet, { $0.connection.timeout = .seconds(60) }) { redlock in
                let startedAt = fleet.elapsed
                let error = await #expect(throws: RedlockError.self) { try await redlock.acquire("r", waiting: .zero) }
                #expect(error?.code == .unreachable)
                #expect(fleet.elapsed - startedAt <= fleet.configuration.attemptTimeout)
            }
        }
    }
}
