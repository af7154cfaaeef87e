import Foundation
import RedisServers

extension RedisServer {
    /// Stores a lock that the clients of these names share for ten minutes.
    func share(_ lock: String, among readers: [String]) async throws {
        let expiry = "\(Int(Date.now.timeIntervalSince1970 + 600) * 1000)"
        try await perform("SET", lock, "redlock.shared", "PXAT", expiry)
        for reader in readers { try await perform("ZADD", "redlock.readers:\(lock)", expiry, lockValue(reader)) }
    }
}
