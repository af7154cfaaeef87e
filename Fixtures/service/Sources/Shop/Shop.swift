import Hummingbird
import Logging
import Redlock

/// A shop that charges each order only once.
struct Shop: Sendable {
    let redlock: Redlock
    let readiness: Readiness
    let ledger: any Ledger
    /// Charges the customer. The bank deduplicates charges by order number, so repeating a call is safe.
    let charge: @Sendable (_ order: UInt64) async throws -> Void

    var router: Router<BasicRequestContext> {
        let router = Router()
        router.get("ready") { _, _ in readiness.status }
        router.post("orders/:order/payment") { _, context in
            // Parse the number so that "42" and "042" use the same lock and ledger key. Invalid input gets a 400 response.
            try await pay(context.parameters.require("order", as: UInt64.self), logger: context.logger)
        }
        return router
    }

    private func pay(_ order: UInt64, logger: Logger) async -> Response {
        let key = "payments/\(order)"
        do {
            return try await redlock.withLock("orders/\(order)") { lease in
                if try await ledger.get(key, fencingToken: lease.fencingToken) == "paid" { return Response(status: .ok) }
                try await charge(order)
                do { try await ledger.set(key, to: "paid", fencingToken: lease.fencingToken) } catch {
                    logger.error("order \(order) was charged, but may not be recorded")
                    throw error
                }
                return Response(status: .created)
            }
        } catch {
            logger.warning("order \(order) is not confirmed: \(error)")
            let delay = (error as? RedlockError)?.retryAfter ?? .seconds(1)
            let seconds = Int((delay / .seconds(1)).rounded(.up))
            return Response(status: .serviceUnavailable, headers: [.retryAfter: "\(seconds)"])
        }
    }
}

/// Records which orders are paid. A ledger must reject reads and writes that have a stale fencing token.
protocol Ledger: Sendable {
    func get(_ key: String, fencingToken: UInt64) async throws -> String?
    func set(_ key: String, to value: String, fencingToken: UInt64) async throws
}

extension RedisFencingGuard: Ledger {}
