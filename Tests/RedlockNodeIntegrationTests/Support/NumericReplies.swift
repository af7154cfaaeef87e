import RedisServers
import RedlockCore
import RedlockNode
import Testing

extension TestNode {
    /// Sends a fenced acquire and returns the proposed fencing token. Records an issue if it is not granted.
    func fence(_ request: Request, sourceLocation: SourceLocation = #_sourceLocation) async throws -> UInt64 {
        let vote = try await ask(request)
        guard case .granted(let fence) = vote else {
            Issue.record("not granted: \(vote as Any)", sourceLocation: sourceLocation)
            return 0
        }
        return fence
    }
}

extension RedisServer {
    /// Runs a command such as PTTL on one key, and returns its integer reply.
    func milliseconds(_ command: String, _ key: String) async throws -> Int64 {
        let text = try await cli(command, key)
        return try #require(Int64(text), "\(command) answered \(text)")
    }

    /// The server's own clock, as its scripts see it.
    func microseconds() async throws -> Int64 {
        let parts = try await cli("TIME").split(separator: "\n").compactMap { Int64($0) }
        try #require(parts.count == 2)
        return parts[0] * 1_000_000 + parts[1]
    }
}
