import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    @Suite("Why redlock run is refused", .takesTurns, .timeLimit(.minutes(3)))
    struct RefusalReasonTests {
        @Test func `a job that has waited out a pause is told of its cooldown`() async throws {
            try await withRedisServer { server in
                try await server.perform("SET", "x", "redlock.cooldown 1790000000000 8000000000000", "PXAT", "8000000000000")
                let end = try await Program(nodes: [server.url])(
                    "run", "x", "--try", "--max-ttl=2s", "--once-per=24h", "--at=2:00", "--", "true")
                #expect(end.status == 75 && end.errors.contains("stays blocked") && !end.errors.contains("paused: "), "\(end)")
            }
        }
    }
}
