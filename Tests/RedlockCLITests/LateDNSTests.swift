import RedisServers
import RedlockNode
import TestSupport
import Testing

extension EndToEnd {
    @Suite("A late DNS answer", .takesTurns, .timeLimit(.minutes(2)))
    struct LateDNSTests {
        @Test("starts no term if it is older than a lookup may be", .enabled(if: Preload.isPossible, "needs Linux and a C compiler"))
        func expiredAnswer() async throws {
            try await Preload.with("slow-dns") { library in
                try await withRedisServer { server in
                    // The name takes 3.5 s, and a lookup is valid for a quarter of maxTTL.
                    var program = Program(trusting: ["redis://slow.test:\(server.port)?failover=1s"])
                    program.variables["REDLOCK_QUARANTINE"] = nil
                    program.variables["REDLOCK_MAX_TTL"] = "4s"
                    program.variables["LD_PRELOAD"] = library
                    let result = try await program("status")
                    #expect(result.status == 69 && result.output.contains("DNS"), "\(result)")
                    #expect(try await server.cli("EXISTS", TermMarker.key(prefix: "")) == "0")
                }
            }
        }
    }
}
