import Hummingbird
import Redlock

/// A shop where each order is paid once.
struct Shop: Sendable {
    let redlock: Redlock
    let readiness: Readiness
    let ledger: any Ledger
    /// Charges the customer. The bank deduplicates by order, so a repeated call is harmless.
    let charge: @Sendable (_ order: String) async throws -> Void

    var router: Router<BasicRequestContext> {
        let router = Router()
        router.get("ready") { _, _ in readiness.status }
        router.post("orders/:order/payment") { _, context in try await pay(context.parameters.require("order")) }
        return router
    }

    private func pay(_ order: String) async throws -> Response {
        do {
            let status: HTTPResponse.Status = try await redlock.withLock("orders/\(order)") { lease in
                guard try await ledger.get(order, fencingToken: lease.fencingToken) == nil else { return .ok }
                try await charge(order)
                try await ledger.set(order, to: "paid", fencingToken: lease.fencingToken)
                return .created
            }
            return Response(status: status)
        } catch let error as RedlockError {
            let seconds = ((error.retryAfter ?? .seconds(1)) / .seconds(1)).rounded(.up)
            return Response(status: .serviceUnavailable, headers: [.retryAfter: "\(Int(seconds))"])
        }
    }
}

/// The record of paid orders. A ledger rejects reads and writes with a stale fencing token.
protocol Ledger: Sendable {
    func get(_ key: String, fencingToken: UInt64) async throws -> String?
    func set(_ key: String, to value: String, fencingToken: UInt64) async throws
}

extension RedisFencingGuard: Ledger {}
