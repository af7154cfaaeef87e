import Logging
import RedisServers
import Redlock
import TestSupport
import Testing

/// Redis expires keys by its machine's wall clock. These tests step and slew that clock (C4).
@Suite(.takesTurns, .timeLimit(.minutes(2)), .enabled(if: NodeClocks.missing == nil, "needs clocks that can be set"))
struct ClockStepTests {
    @Test func `one clock stepped forward gives the lock to nobody, and is warned about`() async throws {
        let clock = try await NodeClocks(nodes: 1)
        try await withRedisFleet([.init(), .init(), .init(variables: clock.variables(0))]) { fleet in
            let log = RecordedLog(from: .warning)
            let configuration = RedlockConfiguration.test(fleet.urls)
            let redlock = try Redlock(configuration: configuration, logger: log.logger)
            let lease = try await redlock.acquire("r", ttl: .seconds(30), options: .extending)
            try await eventually("on all nodes") { try await fleet.holders(of: "r") == 3 }
            // Once its clock has been read, which happens while there are leases: by the client, beside the script's own reading.
            try await eventually("the clock was read", every: .milliseconds(50)) {
                let statistics = try await fleet.servers[2].cli("INFO", "commandstats")
                return statistics.contains("cmdstat_time:") && !statistics.contains("cmdstat_time:calls=1,")
            }
            try clock.set([0], milliseconds: 3_600_000)
            let set = try await fleet.servers[2].cli("TIME")
            let right = try await fleet.servers[1].cli("TIME")
            #expect(try #require(Int(set.prefix(10))) > #require(Int(right.prefix(10))) + 3000, "the clock was not set at all")
            let other = try await redlock.tryAcquire("r", ttl: .seconds(5), options: .manual)
            #expect(other == nil)
            // The client soon notices it, and stores the lost key again.
            try await eventually("warned") { log.lines.contains { $0.contains("the clock of a node was set") } }
            let warnings = log.lines.filter { $0.contains("the clock of a node") }
            #expect(warnings.count == 1 && warnings[0].contains("127.0.0.1:\(fleet.servers[2].port)") && warnings[0].contains("slowly"))
            #expect(lease.isValid)
            await lease.release()
            await redlock.shutdown()
        }
    }

    /// The other client connects after the jump, so it cannot know. Extensions come every 20 s, so they are not how the holder learns of it.
    @Test
    func `if all clocks are stepped forward, the holder soon learns that its lock may be free; the fencing token tells the two apart`()
        async throws
    {
        let clock = try await NodeClocks(nodes: 1)
        try await withRedisFleet(Array(repeating: RedisServer.Options(variables: clock.variables(0)), count: 3)) { fleet in
            try await withRedlock(fleet.urls) { mine in
                let lease = try await mine.acquire("r", ttl: .seconds(60), options: .extending)
                try await spread(lease, in: fleet)
                let before = try await readings(of: fleet.servers[0])
                // Without a lease, the client reads the clocks every two seconds.
                try await eventually("every second", within: .seconds(15), every: .milliseconds(200)) {
                    try await readings(of: fleet.servers[0]) > before + 2
                }
                try clock.set([0], milliseconds: 61_000)
                try await withRedlock(fleet.urls) { theirs in
                    let other = try await theirs.acquire("r", ttl: .seconds(5), waiting: .seconds(20), options: .manual)
                    #expect(other.fencingToken > lease.fencingToken)
                    #expect(await lease.waitForLoss() == .refused)
                    #expect(!lease.isValid)
                    await other.release()
                }
                await lease.release()
            }
        }
    }

    @Test func `a client that saw most clocks jump takes no lock, also without a quarantine, and says why`() async throws {
        let clock = try await NodeClocks(nodes: 1)
        try await withRedisFleet([.init(), .init(variables: clock.variables(0)), .init(variables: clock.variables(0))]) { fleet in
            try await withRedlock(fleet.urls) { redlock in
                let lease = try await redlock.acquire("r", ttl: .seconds(60), options: .manual)
                try await spread(lease, in: fleet)
                try clock.set([0], milliseconds: 61_000)
                await #expect(throws: RedlockError.self) {
                    try await redlock.acquire("r", ttl: .seconds(5), waiting: .seconds(1), options: .manual)
                }
                #expect(await lease.waitForLoss() == .refused)
                try await eventually("it knows why") { redlock.outage?.message.contains("are paused") == true }
                let message = try #require(redlock.outage?.message)
                #expect(
                    message.contains("\(fleet.urls[1]) and \(fleet.urls[2]) had their clocks set forward") && message.contains("; wait "),
                    "\(message)")
            }
        }
    }

    private func readings(of server: RedisServer) async throws -> Int {
        let statistics = try await server.cli("INFO", "commandstats")
        return statistics.firstMatch(of: /cmdstat_time:calls=(\d+)/).flatMap { Int($0.1) } ?? 0
    }

    /// As if chrony corrected them all. The second client has just connected, so it knows nothing of their past.
    @Test(.long) func `a new lock begins after the one before it, although the nodes' clocks run a twelfth too fast`() async throws {
        let clock = try await NodeClocks(nodes: 1)
        try await withRedisFleet(Array(repeating: RedisServer.Options(variables: clock.variables(0)), count: 3)) { fleet in
            try clock.set([0], permille: 83)
            try await withRedlock(fleet.urls) { mine in
                let lease = try await mine.acquire("r", ttl: .seconds(4), waiting: .seconds(20), options: .manual)
                try await eventually("the keys have expired", every: .milliseconds(5)) {
                    try await fleet.servers[0].cli("EXISTS", "r") == "0"
                }
                try await withRedlock(fleet.urls) { theirs in
                    let other = try await theirs.acquire("r", ttl: .seconds(4), waiting: .seconds(20), options: .manual)
                    #expect(!lease.isValid)
                    await other.release()
                }
            }
        }
    }

    @Test func `clocks that are slewed are no steps, and keep nobody from a free lock`() async throws {
        let clock = try await NodeClocks(nodes: 1)
        try await withRedisFleet(Array(repeating: RedisServer.Options(variables: clock.variables(0)), count: 3)) { fleet in
            try clock.set([0], permille: 83)
            let log = RecordedLog(from: .warning)
            let configuration = RedlockConfiguration.test(fleet.urls)
            let redlock = try Redlock(configuration: configuration, logger: log.logger)
            // Until they have gained more than the ttl.
            for _ in 0..<10 {
                await (try await redlock.acquire("r", ttl: .milliseconds(300), waiting: .seconds(20), options: .manual)).release()
                try await Task.sleep(for: .milliseconds(400))
            }
            #expect(!log.lines.contains { $0.contains("clock") }, "\(log.lines)")
            await redlock.shutdown()
        }
    }

    @Test func `a quarantine after a forward step continues when the clocks are stepped back`() async throws {
        let clock = try await NodeClocks(nodes: 1)
        try await withRedisFleet([.init(), .init(variables: clock.variables(0)), .init(variables: clock.variables(0))]) { fleet in
            try await withRedlock(fleet.urls) { redlock in
                let lease = try await redlock.acquire("r", ttl: .seconds(30), options: .manual)
                try await spread(lease, in: fleet)
                try clock.set([0], milliseconds: 60_000)
                try await eventually("it knows") { redlock.outage?.message.contains("set forward") == true }
                try clock.set([0])
                let error = await #expect(throws: RedlockError.self) {
                    try await redlock.acquire("other", ttl: .seconds(5), waiting: .seconds(3), options: .manual)
                }
                #expect(error?.code == .unreachable)
                await lease.release()
            }
        }
    }

    /// To a client whose virtual machine was paused with its clock, all nodes seem to step.
    @Test func `after a step of 300 ms on all nodes, locks are still granted, and each begins after the one before it`() async throws {
        let clock = try await NodeClocks(nodes: 1)
        try await withRedisFleet(Array(repeating: RedisServer.Options(variables: clock.variables(0)), count: 3)) { fleet in
            try await withRedlock(fleet.urls) { redlock in
                let lease = try await redlock.acquire("r", ttl: .seconds(2), waiting: .seconds(20), options: .manual)
                try await spread(lease, in: fleet)
                try clock.set([0], milliseconds: 300)
                let next = try await redlock.acquire("r", ttl: .seconds(10), waiting: .seconds(20), options: .manual)
                #expect(!lease.isValid)
                await next.release()
                await (try await redlock.acquire("free", waiting: .seconds(20))).release()
            }
        }
    }

    @Test(.long) func `a client that has watched servers for a whole quarantine vouches for them, if their clocks went back`() async throws
    {
        let clock = try await NodeClocks(nodes: 1)
        let configure: (inout RedlockConfiguration) -> Void = { ($0.quarantinesRestartedNodes, $0.maxTTL) = (true, .seconds(3)) }
        try await withRedisFleet(Array(repeating: RedisServer.Options(variables: clock.variables(0)), count: 3)) { fleet in
            try clock.set([0], milliseconds: -3_600_000)
            try await withRedlock(fleet.urls, configure) { first in
                try await withRedlock(fleet.urls, configure) { early in
                    let error = await #expect(throws: RedlockError.self) {
                        try await early.tryAcquire("r", ttl: .seconds(1), options: .manual)
                    }
                    #expect(error?.code == .unreachable)
                }
                await (try await first.acquire("r", ttl: .seconds(3), waiting: .seconds(60), options: .manual)).release()
            }
            // The first may have been a command that ended at once.
            try await withRedlock(fleet.urls, configure) { late in
                let lease = try await late.tryAcquire("r", ttl: .seconds(3), options: .manual)
                #expect(lease != nil)
                await lease?.release()
            }
        }
    }

    @Test func `a client that knows that servers are younger than they say warns those who come later`() async throws {
        let clock = try await NodeClocks(nodes: 1)
        let configure: (inout RedlockConfiguration) -> Void = { $0.quarantinesRestartedNodes = true }
        try await withRedisFleet(Array(repeating: RedisServer.Options(variables: clock.variables(0)), count: 3)) { fleet in
            try await withRedlock(fleet.urls, configure) { first in
                let error = await #expect(throws: RedlockError.self) { try await first.tryAcquire("r", ttl: .seconds(5), options: .manual) }
                #expect(error?.code == .unreachable)
                for server in fleet.servers {
                    try await eventually("its clock was read", every: .milliseconds(50)) { try await readings(of: server) > 0 }
                }
                try clock.set([0], milliseconds: 3_600_000)
                try await eventually("all have the mark", every: .milliseconds(200)) {
                    try await fleet.holders(of: "redlock.admitted") == 3
                }
                try await withRedlock(fleet.urls, configure) { late in
                    let error = await #expect(throws: RedlockError.self) {
                        try await late.tryAcquire("r", ttl: .seconds(5), options: .manual)
                    }
                    #expect(error?.code == .unreachable)
                }
            }
        }
    }
}
