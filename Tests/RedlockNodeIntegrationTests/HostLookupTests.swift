import RedisServers
import RedlockCore
import TestSupport
import Testing

@testable import RedlockNode

@Suite(.takesTurns, .timeLimit(.minutes(2))) struct HostLookupTests {
    @Test func `another connection's DNS query is not blamed for a silent server`() async throws {
        var options = NodeClientOptions.test
        options.connectTimeout = .seconds(120)
        try await withRedisServer { server in
            server.pause()
            defer { server.resume() }
            let port = server.port
            try await withNode("redis://localhost:\(port)", options: options) { node async throws in
                try await eventually("the kernel accepts") { try await node.onLoop { $0.link.connection?.isAccepted == true } }
                // A query for this name is so short that a single look could miss it.
                for _ in 0..<100 {
                    let fault = try await node.onLoop { client in
                        let other = HostLookup(host: "localhost", port: port, on: client.link.eventLoop)
                        defer { other.cancelQueries() }
                        return client.link.firstConnectionFault
                    }
                    try #require(fault?.causes == [.silence])
                }
            }
        }
    }
}
