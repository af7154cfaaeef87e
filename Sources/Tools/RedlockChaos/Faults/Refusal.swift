import CommandOutput
import Foundation
import RedisServers

/// A state in which a server keeps its data and its connections, but answers lock requests with an error.
enum Refusal: Hashable, Sendable {
    case noReplicas, failedSave, fullMemory, busyScript
    /// The clients' user loses rights by this ACL rule.
    case denial(String)

    static let denials = ["-@write", "resetkeys", "-@scripting", "-evalsha"].map(denial)

    var text: String {
        switch self {
        case .noReplicas: "NOREPLICAS"
        case .failedSave: "MISCONF"
        case .fullMemory: "OOM"
        case .busyScript: "BUSY"
        case .denial(let rule): "NOPERM (\(rule))"
        }
    }

    /// Whether the server certainly grants no lock. A lock without a fencing token needs no script.
    func stopsAllGrants(fencing: Bool) -> Bool { fencing || ![.denial("-@scripting"), .denial("-evalsha")].contains(self) }

    /// Returns when the server refuses.
    func begin(on server: RedisServer) async throws {
        switch self {
        case .noReplicas:
            try await server.configure("min-replicas-to-write", "1")
        case .failedSave:
            try await server.failToSave()
            // Only a server that is meant to save minds the failure.
            try await server.configure("save", "86400 1000000000")
        case .fullMemory:
            try await server.configure("maxmemory-policy", "noeviction")
            try await server.configure("maxmemory", "1")
        case .busyScript:
            try await server.configure("lua-time-limit", "50")
            // The script goes on after this connection has given up.
            Task { await server.operate("EVAL", "while true do end", "0") }
            try await server.repeatCommand("PING", until: "BUSY")
        case .denial(let rule):
            try await server.repeatCommand("ACL", "SETUSER", "default", rule, until: "OK")
        }
    }

    /// Returns when the server serves again.
    func end(on server: RedisServer) async throws {
        switch self {
        case .noReplicas:
            try await server.configure("min-replicas-to-write", "0")
        case .failedSave:
            try await server.configure("save", "")
        case .fullMemory:
            try await server.configure("maxmemory", "0")
            // A cache gets its limit and its policy back.
            for line in server.options.extra where line.hasPrefix("maxmemory") {
                try await server.perform(["CONFIG", "SET"] + line.split(separator: " ").map(String.init))
            }
        case .busyScript:
            try await server.repeatCommand("SCRIPT", "KILL", until: "NOTBUSY")
            try await server.repeatCommand("CONFIG", "SET", "lua-time-limit", "5000", until: "OK")
        case .denial:
            try await server.repeatCommand("ACL", "SETUSER", "default", "+@all", "allkeys", until: "OK")
        }
    }
}

extension RedisServer {
    /// Makes a background save fail, by a directory in the place of the snapshot.
    fileprivate func failToSave() async throws {
        let files = FileManager.default
        let snapshot = "\(directoryPath)/data/dump.rdb"
        try? files.removeItem(atPath: snapshot)
        try files.createDirectory(atPath: snapshot, withIntermediateDirectories: false)
        defer { try? files.removeItem(atPath: snapshot) }
        try await repeatCommand("BGSAVE", until: "started")
        try await repeatCommand("INFO", "persistence", until: "rdb_bgsave_in_progress:0")
    }

    /// Sends a command until its reply contains `text`, and throws if it never does.
    fileprivate func repeatCommand(_ arguments: String..., until text: String) async throws {
        var reply = ""
        let isAnswered = try await eventually(every: .milliseconds(20)) {
            reply = try await command(arguments)
            return reply.contains(text)
        }
        if !isAnswered { throw ToolFailure("the server on port \(port) responded to \(arguments.joined(separator: " ")) with \(reply)") }
    }
}
