import Hummingbird
import HummingbirdTesting
import Redlock
import RedlockTesting
import Testing

@testable import Shop

@Suite struct ShopTests {
    @Test func `an order is paid once`() async throws {
        try await TestFleet.inVirtualTime { fleet in
            let redlock = try Redlock(configuration: fleet.configuration)
            let charges = Counter()
            let shop = Shop(redlock: redlock, readiness: Readiness(redlock), ledger: MemoryLedger()) { _ in
                charges.add()
                try await fleet.clock.sleep(for: .milliseconds(5))  // simulates the bank's latency
            }
            try await Application(router: shop.router).test(.router) { client in
                let answers = try await withThrowingTaskGroup { group in
                    for _ in 0..<10 {
                        group.addTask { try await client.execute(uri: "/orders/42/payment", method: .post).status }
                    }
                    return try await group.reduce(into: []) { $0.append($1) }
                }
                #expect(answers.count { $0 == .created } == 1 && answers.count { $0 == .ok } == 9)
                #expect(charges.count == 1)
            }
        }
    }

    @Test func `after a failover, requests are told at once when to come back, and the worker keeps its lock`() async throws {
        try await TestFleet.inVirtualTime(nodes: 1) { fleet in
            var configuration = fleet.configuration
            configuration.failover = .seconds(5)
            let requestLocks = try Redlock(configuration: configuration.forRequests)
            let shop = Shop(redlock: requestLocks, readiness: Readiness(requestLocks), ledger: MemoryLedger()) { _ in }
            let sent = Counter()
            let reminders = Reminders(redlock: try Redlock(configuration: configuration)) {
                try await fleet.clock.sleep(for: .seconds(62))  // outlasts the TTL, and spans the failover
                sent.add()
            }
            async let _ = reminders.run()
            await fleet.advance(by: .seconds(80))  // waits out the pause at the first use of the requests' key prefix
            try await fleet.failOver(node: 1)
            await fleet.advance(by: .seconds(1))

            try await Application(router: shop.router).test(.router) { client in
                let refusal = try await client.execute(uri: "/orders/42/payment", method: .post)
                let seconds = try #require(refusal.headers[.retryAfter].flatMap { Int($0) })
                #expect(refusal.status == .serviceUnavailable && (15...18).contains(seconds))
                #expect(fleet.elapsed < .seconds(82))
                #expect(shop.readiness.status == .ok)
                await fleet.advance(by: .seconds(seconds))
                #expect(try await client.execute(uri: "/orders/42/payment", method: .post).status == .created)
            }
            await fleet.advance(by: .seconds(45))
            #expect(sent.count == 1, "no other run can have begun during the pause")
            await fleet.advance(by: .seconds(20))  // the worker can't exit until the pause ends and it has stored its outcome
        }
    }

    @Test func `when a process ends, another one sends the reminders, but not again in the same minute`() async throws {
        try await TestFleet.inVirtualTime { fleet in
            let sent = [Counter(), Counter()]
            let clients = try (0..<2).map { _ in try Redlock(configuration: fleet.configuration) }
            let old = Task { try await Reminders(redlock: clients[0]) { sent[0].add() }.run() }
            await fleet.advance(by: .seconds(150))
            let new = Task { try await Reminders(redlock: clients[1]) { sent[1].add() }.run() }
            old.cancel()
            await fleet.advance(by: .seconds(20))
            #expect(sent.map(\.count) == [3, 0])
            await fleet.advance(by: .seconds(30))
            #expect(sent.map(\.count) == [3, 1])
            new.cancel()
        }
    }

    @Test func `a failure to send does not end the reminders`() async throws {
        struct MailServerDown: Error {}
        try await TestFleet.inVirtualTime { fleet in
            let attempts = Counter()
            let reminders = Reminders(redlock: try Redlock(configuration: fleet.configuration)) {
                attempts.add()
                if attempts.count == 1 { throw MailServerDown() }
            }
            let service = Task { try await reminders.run() }
            await fleet.advance(by: .seconds(150))
            #expect(attempts.count == 4, "one retry, and one run in each minute")
            service.cancel()
            try await service.value
        }
    }

    @Test func `a process that can take no locks is not ready`() async throws {
        try await TestFleet.inVirtualTime(nodes: 3) { fleet in
            let readiness = Readiness(try Redlock(configuration: fleet.configuration))
            await fleet.advance(by: .seconds(1))
            #expect(readiness.status == .ok)
            for node in 1...2 { await fleet.kill(node: node) }
            await fleet.advance(by: .seconds(20))
            #expect(readiness.status == .serviceUnavailable)
        }
    }
}
