import Foundation
import RedisServers
import RedlockNode

/// A description of the machine that ran the benchmark, without which absolute values mean nothing.
struct Machine: Sendable, Encodable, CustomStringConvertible {
    let processor: String
    let cores: Int
    let load: Double?
    let redis: String
    let date: String

    var description: String {
        let busy = load.map { ", load average \(Quantity.fixed($0, places: 2)) at the start" } ?? ""
        return "\(cores) × \(processor), redis \(redis), \(date)\(busy)"
    }
}

extension Machine {
    init(server: RedisServer) async throws {
        processor = ProcessStatistics.processor() ?? "unknown processor"
        cores = ProcessInfo.processInfo.activeProcessorCount
        load = ProcessStatistics.load()
        redis = ServerInfo(try await server.cli("INFO", "server"))["redis_version"] ?? "?"
        date = Date.now.formatted(.iso8601)
    }
}
