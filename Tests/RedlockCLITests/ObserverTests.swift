import Foundation
import RedisServers
import RedlockCore
import RedlockNode
import TestSupport
import Testing

extension EndToEnd {
    @Suite("Commands that only look", .takesTurns, .timeLimit(.minutes(3)))
    struct ObserverTests {
        @Test("watch with too small a maxTTL does not end a pause into which a lossless failover falls")
        func watch() async throws {
            try await withTemporaryFolder { folder in
                try await withReplicatedServers { group in
                    let address = folder.appending(path: "s").path
                    try FileManager.default.createSymbolicLink(atPath: address, withDestinationPath: group[0].unixSocketPath)
                    let marker = try await beginPause(on: group[0], ago: 30)
                    let variables = ["REDLOCK_FAILOVER": "100ms", "REDLOCK_MAX_TTL": "8s"]
                    let watch = try Program(nodes: ["redis+unix://\(address)"], variables: variables).start(["watch", "--json"])
                    defer { watch.signal(SIGKILL) }
                    try await eventually("watch has repeated its lookup", within: .seconds(60)) {
                        try await group[0].cli("INFO", "commandstats").contains(/cmdstat_eval:calls=([3-9]|\d\d+),/)
                    }
                    #expect(try await group[0].cli("GET", Self.key) == marker, "watch has shared a lookup")

                    #expect(try await group[0].cli("FAILOVER") == "OK")
                    try await group[0].waitUntilSynced(with: group[1])
                    try FileManager.default.removeItem(atPath: address)
                    try FileManager.default.createSymbolicLink(atPath: address, withDestinationPath: group[1].unixSocketPath)
                    try await eventually("watch has recorded the new term", within: .seconds(60)) {
                        try await group[1].cli("GET", Self.key) != marker
                    }
                    let next = try #require(TermMarker(try await group[1].cli("GET", Self.key)))
                    #expect(next.origin == .successor(.tooLate) && next.since > .zero)
                }
            }
        }

        private static let key = TermMarker.key(prefix: "")

        /// Stores and returns the marker of a pause that began some seconds ago, and that a client has lately looked up.
        private func beginPause(on server: RedisServer, ago seconds: Int) async throws -> String {
            let identity = try ServerIdentity(ServerInfo(try await server.cli("INFO")), readAt: BootClock.now())
            let now = Int(Date.now.timeIntervalSince1970)
            let marker = "\(identity.runID) \(identity.replicationID ?? "") 0 \(now - seconds)000000 \(now - 5)000000 reset"
            try await server.perform("SET", Self.key, marker)
            return marker
        }
    }
}
