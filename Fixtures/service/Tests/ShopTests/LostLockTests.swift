import Hummingbird
import HummingbirdTesting
import Redlock
import RedlockTesting
import Testing

@testable import Shop

@Test func `a payment is not recorded after its lock was lost`() async throws {
    try await TestFleet.inVirtualTime { fleet in
        let redlock = try Redlock(configuration: fleet.configuration)
        let ledger = MemoryLedger()
        let shop = Shop(redlock: redlock, readiness: Readiness(redlock), ledger: ledger) { order in
            await fleet.take("orders/\(order)")  // another client takes over the lock
            await fleet.advance(by: .seconds(10))  // this client detects the loss
            try Task.checkCancellation()
        }
        try await Application(router: shop.router).test(.router) { client in
            let answer = try await client.execute(uri: "/orders/42/payment", method: .post)
            #expect(answer.status == .serviceUnavailable)
        }
        #expect(ledger.contents.isEmpty)
    }
}
