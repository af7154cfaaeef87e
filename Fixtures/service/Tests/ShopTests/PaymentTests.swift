import Hummingbird
import HummingbirdTesting
import InMemoryLogging
import Logging
import Redlock
import RedlockTesting
import Testing

@testable import Shop

/// Tests payments with invalid input, and while the ledger, the bank or the lock nodes are failing.
@Suite struct PaymentTests {
    private let log = InMemoryLogHandler()
    private let ledger = MemoryLedger(["1001": "another program's value"])
    private let charges = Counter()

    @Test func `another key of the ledger does not pass for a payment`() async throws {
        try await withShop { _, pay async throws in
            #expect(try await pay("1001") == .created)
            #expect(charges.count == 1)
            #expect(ledger.contents == ["1001": "another program's value", "payments/1001": "paid"])
        }
    }

    @Test func `an order is charged once, however it is spelled`() async throws {
        try await withShop { _, pay async throws in
            #expect(try await [pay("42"), pay("042"), pay("+42")] == [.created, .ok, .ok])
            #expect(charges.count == 1)
        }
    }

    @Test func `what is not an order number is neither charged nor stored`() async throws {
        try await withShop { _, pay async throws in
            for order in ["abc", "-1", String(repeating: "9", count: 20_000)] { #expect(try await pay(order) == .badRequest) }
            #expect(charges.count == 0)
            #expect(ledger.contents.count == 1)
        }
    }

    @Test func `while the ledger is down, nobody is charged, and the log says why`() async throws {
        try await withShop { _, pay async throws in
            ledger.isDown.store(true, ordering: .relaxed)
            #expect(try await pay("42") == .serviceUnavailable)
            #expect(charges.count == 0)
            #expect(warnings.count { $0.contains("order 42") && $0.contains("the ledger is down") } == 1)
            ledger.isDown.store(false, ordering: .relaxed)
            #expect(try await pay("42") == .created)
        }
    }

    @Test func `a charge that the ledger misses is logged, and a retry records it`() async throws {
        try await withShop(bank: { _ in ledger.isDown.store(charges.count == 1, ordering: .relaxed) }) { _, pay async throws in
            #expect(try await pay("42") == .serviceUnavailable)
            #expect(warnings.contains("order 42 was charged, but may not be recorded"))
            ledger.isDown.store(false, ordering: .relaxed)
            #expect(try await pay("42") == .created)
            #expect(ledger.contents["payments/42"] == "paid")
        }
    }

    @Test func `an order that the bank always fails is logged, and holds up no other`() async throws {
        struct BankFailed: Error {}
        try await withShop(bank: { if $0 == "13" { throw BankFailed() } }) { _, pay async throws in
            #expect(try await [pay("13"), pay("13"), pay("42")] == [.serviceUnavailable, .serviceUnavailable, .created])
            #expect(warnings.count { $0.contains("order 13") && $0.contains("BankFailed") } == 2)
            #expect(ledger.contents["payments/13"] == nil)
        }
    }

    @Test func `in an outage of the nodes, nobody is charged, and the log says so`() async throws {
        try await withShop { fleet, pay async throws in
            await fleet.kill(node: 1)
            #expect(try await pay("42") == .serviceUnavailable)
            #expect(charges.count == 0)
            #expect(warnings.count { $0.contains("order 42") } == 1)
        }
    }

    private var warnings: [String] { log.entries.filter { $0.level >= .warning }.map { "\($0.message)" } }

    /// Runs `test` in virtual time. `test` receives the fleet, and a function that requests a payment and returns the HTTP status.
    private func withShop(
        bank: @escaping @Sendable (_ order: String) throws -> Void = { _ in },
        test: @escaping @Sendable (TestFleet, (_ order: String) async throws -> HTTPResponse.Status) async throws -> Void
    ) async throws {
        try await TestFleet.inVirtualTime(nodes: 1, skipsIdleTime: true) { fleet in
            let redlock = try Redlock(configuration: fleet.configuration.forRequests)
            let shop = Shop(redlock: redlock, readiness: Readiness(redlock), ledger: ledger) { order in
                charges.add()
                try bank("\(order)")
            }
            let logger = Logger(label: "shop") { _ in log }
            try await Application(router: shop.router, logger: logger).test(.router) { client in
                try await test(fleet) { try await client.execute(uri: "/orders/\($0)/payment", method: .post).status }
            }
        }
    }
}
