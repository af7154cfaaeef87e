import RedisServers
import Redlock
import TestSupport
import Testing

/// What real servers store for a lock, how lost keys are restored, and foreign keys under a lock's name.
@Suite(.takesTurns, .timeLimit(.minutes(2))) struct StoredKeyTests {
    /// Other Redlock libraries store the same format. The holder's name follows the token.
    @Test(arguments: [nil, "nightly report@größe:1"])
    func `a lock is a random value with a ttl, stays the same through extensions, and is stored again where it was lost`(name: String?)
        async throws
    {
        let key = "locks:orders/42 ✓"
        try await withRedisFleet(3) { fleet in
            let settings = { (configuration: inout RedlockConfiguration) in
                configuration.keyPrefix = "locks:"
                configuration.holderName = name.map { HolderName($0) }
                configuration.fencing = name != nil
            }
            try await withRedlock(fleet.urls, settings) { redlock in
                let lease = try await redlock.acquire("orders/42 ✓", ttl: .seconds(20), options: .manual)
                try await spread(lease, as: key, in: fleet)
                let value = try await fleet[0].cli("GET", key)
                #expect(
                    value.count >= 32 && value.prefix(32).allSatisfy { "0123456789abcdef".contains($0) }
                        && value.dropFirst(32) == (name.map { " " + $0 } ?? ""))
                let left = try #require(Int(try await fleet[0].cli("PTTL", key)))
                #expect(left > 0 && left <= 20_000)

                if name == nil {
                    // A server that restarts is given the lock as soon as it is back.
                    try await fleet[0].wipe()
                } else {
                    // The next extension shows that the key is lost.
                    try await fleet[0].perform("DEL", key)
                    try await lease.extend(to: .seconds(50))
                }
                for server in fleet.servers {
                    try await eventually("the same everywhere") { try await server.cli("GET", key) == value }
                }
                await lease.release()
                try await eventually("released") { try await fleet.holders(of: key) == 0 }
            }
        }
    }

    @Test func `keys of other libraries and programs are in the way, the error says whose they are, and they are left alone`() async throws
    {
        try await withRedisFleet(3) { fleet in
            let commands = [
                "SET library redlock-py-value PX 60000", "SET setting blue", "HSET hash field 1", "RPUSH list blue", "EXPIRE list 60",
            ]
            for server in fleet.servers {
                for command in commands { try await server.perform(command.split(separator: " ").map(String.init)) }
            }
            for fencing in [true, false] {
                try await withRedlock(fleet.urls, { $0.fencing = fencing }) { redlock in
                    for name in ["library", "setting", "hash", "list"] {
                        let refused = try await redlock.tryAcquire(name)
                        #expect(refused == nil)
                        let error = await #expect(throws: RedlockError.self) {
                            try await redlock.acquire(name, waiting: name == "setting" ? .zero : .milliseconds(300))
                        }
                        let isForeign = error?.message.contains("\"\(name)\" is the key of another program") == true
                        #expect(error?.code == .contended)
                        // Without fencing and without waiting, no script runs that could tell.
                        if fencing { #expect(isForeign == (name != "library"), "\(error?.message ?? "")") }
                    }
                }
            }
            #expect(try await fleet[0].cli("GET", "library") == "redlock-py-value")
            #expect(try await fleet[0].cli("TYPE", "hash") == "hash")
            // A foreign key that replaces a held lock ends the lease at the next extension.
            try await withRedlock(fleet.urls) { redlock in
                let lease = try await redlock.acquire("r", ttl: .seconds(60), options: .manual)
                for server in fleet.servers.prefix(2) { try await server.perform("SET", "r", "x", "EX", "60") }
                #expect(await #expect(throws: RedlockError.self) { try await lease.extend() }?.code == .lost)
                await lease.release()
                for server in fleet.servers.prefix(2) { #expect(try await server.cli("GET", "r") == "x") }
            }
            // A foreign key on only one node blocks nobody.
            for server in fleet.servers.dropFirst() { try await server.perform("DEL", "setting") }
            try await withRedlock(fleet.urls) { try await $0.withLock("setting", ttl: .seconds(5)) { _ in } }
        }
    }

    @Test func `nodes that restart while they are asked to extend do not count, and are filled again by a later extension`() async throws {
        try await withRedisFleet(3) { fleet in
            try await withRedlock(fleet.urls) { redlock in
                let lease = try await redlock.acquire("r", ttl: .seconds(20), options: .manual)
                try await spread(lease, in: fleet)
                let end = lease.validUntil
                for index in 0..<2 { fleet.servers[index].pause() }
                let extending = Task { try await lease.extend(to: .seconds(50)) }
                try await eventually("the third node has extended") {
                    try #require(Int(try await fleet.servers[2].cli("PTTL", "r"))) > 40_000
                }
                for index in 0..<2 { try await fleet.servers[index].wipe() }
                let error = await #expect(throws: RedlockError.self) { try await extending.value }
                #expect(error?.code == .unreachable)
                #expect(lease.isValid && lease.validUntil < end + .milliseconds(100))
                // One extension is enough for a quorum; the node that came back last is filled by the one after. The client also fills nodes by
                // itself, which makes the lease no longer.
                try await eventually("on all nodes again") {
                    guard (try? await lease.extend(to: .seconds(50))) != nil else { return false }
                    return try await fleet.holders(of: "r") == 3
                }
                #expect(lease.validUntil > end + .seconds(20))
                await lease.release()
            }
        }
    }

    @Test func `a node that lost the scripts is sent them again`() async throws {
        try await withRedisServer { server in
            try await withRedlock([server.url]) { redlock in
                let lease = try await redlock.acquire("r", ttl: .seconds(30), options: .manual)
                try await server.perform("SCRIPT", "FLUSH")
                try await lease.extend()
                try await server.perform("SCRIPT", "FLUSH")
                await lease.release()
                try await eventually("released") { try await server.cli("EXISTS", "r") == "0" }
                try await server.perform("SCRIPT", "FLUSH")
                try await redlock.withLock("r", ttl: .seconds(30)) { _ in }
            }
        }
    }

    @Test func `a release lost with a broken connection is resent on the next one`() async throws {
        try await withRedisFleet([.init(appendonly: true), .init(), .init()]) { fleet in
            try await withRedlock(fleet.urls) { redlock in
                let lease = try await redlock.acquire("r", ttl: .seconds(60), options: .manual)
                try await spread(lease, in: fleet)
                // The release reaches a server that does not read it any more. The key is on its disk.
                fleet.servers[0].pause()
                await lease.release()
                await fleet.servers[0].kill()
                try await fleet.servers[0].restart()
                try await eventually("the key is gone there too, long before its ttl") {
                    try await fleet.servers[0].cli("EXISTS", "r") == "0"
                }
            }
        }
    }
}
