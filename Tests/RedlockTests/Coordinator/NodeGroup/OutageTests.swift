import Redlock
import RedlockTesting
import TestSupport
import Testing

/// Nodes that are down or do not answer.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct OutageTests {
    @Test(arguments: [true, false])
    func `a node that is frozen or down when a client starts is not waited for, and joins later`(isFrozen: Bool) async throws {
        try await inEachOrder { fleet in
            if isFrozen { await fleet.pause(node: 1) } else { await fleet.kill(node: 1) }
            try await withClient(of: fleet, { $0.quarantinesRestartedNodes = false }) { redlock in
                try await redlock.withLock("r", ttl: .seconds(30)) { _ in }
                #expect(fleet.elapsed < .seconds(1))
                if isFrozen { await fleet.resume(node: 1) } else { try await fleet.restart(node: 1) }
                await fleet.kill(node: 2)
                try await redlock.withLock("r", ttl: .seconds(30), waiting: .seconds(50)) { #expect($0.isValid) }
            }
        }
    }

    @Test func `a readiness check asks the client, and not the nodes`() async throws {
        try await withVirtualClient({ $0.quarantinesRestartedNodes = false }) { fleet, redlock in
            try await fleet.advance(until: "it is connected") { redlock.outage == nil }
            for node in 1...2 { await fleet.kill(node: node) }
            try await fleet.advance(until: "there is an outage") { redlock.outage != nil }
            let text = redlock.outage?.description ?? ""
            #expect(
                text.contains("cannot lock anything") && fleet.urls[0...1].allSatisfy { text.contains($0) }
                    && !text.contains(fleet.urls[2]))
            try await fleet.restart(node: 1)
            try await fleet.advance(until: "it is over") { redlock.outage == nil }
            await redlock.shutdown()
            #expect(redlock.outage?.code == .shutDown)
        }
    }

    @Test func `three dead nodes of five are an outage and not contention`() async throws {
        try await withVirtualClient(nodes: 5) { fleet, redlock in
            let before = try await redlock.acquire("before", ttl: .seconds(60), options: .manual)
            for node in 1...3 { await fleet.kill(node: node) }
            try await fleet.advance(until: "a try says unreachable") {
                do {
                    let lease = try await redlock.tryAcquire("r", ttl: .seconds(5), options: .manual)
                    await lease?.release()
                    return false
                } catch let error as RedlockError {
                    // Without a quorum nobody is asked, once the client knows that the nodes are dead.
                    guard error.code == .unreachable, error.nodes.count(where: { $0.reason != nil }) == 3,
                        error.nodes.allSatisfy({ $0.outcome == .notAsked })
                    else { return false }
                    #expect(error.nodes[0].reason?.contains("connect") == true)
                    #expect(error.description.contains(fleet.urls[0]))
                    return true
                }
            }
            #expect(await fleet.nodes(holding: "r") == 0)
            // A granted lease stays valid for its whole time, whatever happens to the nodes.
            #expect(before.isValid)
        }
    }

    @Test func `a call can wait for other holders and not for nodes, or for nodes and not for holders`() async throws {
        @Sendable func configure(_ configuration: inout RedlockConfiguration) {
            configuration.quarantinesRestartedNodes = false
            configuration.waitingForNodes = .zero
        }
        try await withVirtualClient(configure) { fleet, redlock in
            let held = try await redlock.acquire("held")
            var patient = LeaseOptions.extending
            patient.waitingForNodes = .seconds(50)
            for node in 1...2 { await fleet.kill(node: node) }
            let hour = Duration.seconds(3600)
            // Covers calls that begin at the same time, and calls that queue behind the first.
            await withTaskGroup { group in
                for name in ["a", "b", "b", "b", "held", "held", "held"] {
                    group.addTask {
                        let error = await #expect(throws: RedlockError.self) { try await redlock.acquire(name, waiting: hour) }
                        #expect(error?.code == .unreachable)
                    }
                }
            }
            async let free = redlock.tryAcquire("free", options: patient)
            for node in 1...2 { try await fleet.restart(node: node) }
            let lease = try await free
            #expect(lease?.isValid == true)
            await lease?.release()
            await held.release()
        }
    }

    @Test func `an outage is also reported to a call that is queued behind another task of the client`() async throws {
        try await withVirtualClient { fleet, redlock in
            let lease = try await redlock.acquire("r", ttl: .seconds(60), options: .manual)
            let first = Task { try await redlock.acquire("r", ttl: .seconds(60), waiting: .seconds(600), options: .manual) }
            await fleet.settle()
            func askBehind() async -> RedlockError.Code? {
                do throws(RedlockError) {
                    try await redlock.acquire("r", ttl: .seconds(60), waiting: .milliseconds(100), options: .manual).release()
                    return nil
                } catch {
                    return error.code
                }
            }
            #expect(await askBehind() == .contended)
            for node in 1...2 { await fleet.kill(node: node) }
            try await fleet.advance(until: "it is unreachable") { await askBehind() == .unreachable }
            first.cancel()
            let error = await #expect(throws: RedlockError.self) { try await first.value }
            #expect(error?.code == .cancelled)
            await lease.release()
        }
    }
}
