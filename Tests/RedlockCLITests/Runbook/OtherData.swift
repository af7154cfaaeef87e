import RedisServers
import Redlock
import Testing

/// An application's key, and a guarded value with its fence, on a node that also has locks. No procedure may lose them.
struct OtherData {
    /// The node's URL.
    let url: String
    /// The node's servers, of which the first begins as a primary.
    let servers: [RedisServer]
    var login = ""
    /// Puts the keys into the locks' slot of a Cluster.
    var hashTag = "{redlock}"

    private var plainKey: String { hashTag + "customer" }
    private var guardedKey: String { hashTag + "stock" }

    func store() async throws {
        try await patiently("the application's write") { try await servers[0].send(["SET", plainKey, "paid"], login: login) == "OK" }
        try await patiently("a write through the guard") {
            let write: Void? = try? await RedisFencingGuard(url).set(guardedKey, to: "41", fencingToken: UInt64(34))
            return write != nil
        }
    }

    /// The restart brings out what a procedure has changed only in a running server, or only in its file.
    func expectAfterRestart(sourceLocation: SourceLocation = #_sourceLocation) async throws {
        for server in servers { try await server.restartFromFile() }
        try await patiently("the guard's answer") {
            do {
                try await RedisFencingGuard(url).set(guardedKey, to: "0", fencingToken: UInt64(33))
                Issue.record("an earlier holder has written", sourceLocation: sourceLocation)
                return true
            } catch { return error is StaleFencingToken }
        }
        for server in servers {
            var values = ""
            try await patiently("the server's answer") {
                values = try await server.send(["MGET", plainKey, guardedKey], login: login)
                return !values.contains(/LOADING|CLUSTERDOWN/)
            }
            #expect(values == "paid\n41", sourceLocation: sourceLocation)
        }
    }
}

extension OtherData {
    init(on server: RedisServer, login: String = "") {
        self.init(url: "redis://\(login)127.0.0.1:\(server.port)", servers: [server], login: login)
    }
}
