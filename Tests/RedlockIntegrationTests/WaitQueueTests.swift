import Dispatch
import Logging
import RedisServers
import Redlock
import Synchronization
import TestSupport
import Testing

/// The wait queue on real servers (Protocol.md#wait-queue).
@Suite(.takesTurns(alone: true), .timeLimit(.minutes(2))) struct WaitQueueTests {
    /// Records the order in which clients got the lock.
    private final class Order: Sendable {
        private let list = Mutex<[String]>([])

        var names: [String] { list.withLock { $0 } }
        func note(_ name: String) { list.withLock { $0.append(name) } }
    }

    /// Runs tasks in the order in which they were started. Swift's own threads don't.
    private final class InTurn: TaskExecutor {
        private let queue = DispatchQueue(label: "in turn")

        func enqueue(_ job: UnownedJob) { queue.async { job.runSynchronously(on: self.asUnownedTaskExecutor()) } }
    }

    private static let key = "redlock.line:r"

    /// The names of the clients in a node's wait queue, from its head.
    private func queue(of server: RedisServer) async throws -> [String] {
        try await server.cli("ZRANGE", Self.key, "0", "-1").split(separator: "\n").map { String($0.dropFirst(33)) }
    }

    /// Waits until each node's wait queue has the clients with these names.
    ///
    /// Their order is exact only to within what they know of the nodes' clocks, so `PromiseTests` checks it in virtual time.
    private func expect(_ names: Set<String>, in fleet: RedisFleet) async throws {
        for server in fleet.servers {
            try await eventually("\(names) in line") { try await queue(of: server).sorted() == names.sorted() }
        }
    }

    /// Options for a server whose user `locks` has all ACL permissions except the given ones.
    private func without(_ permissions: [String]) -> RedisServer.Options {
        .init(extra: ["user locks on >secret ~* &* +@all " + permissions.joined(separator: " ")])
    }

    @Test func `clients get the lock in the order of the wait queue, one after the other`() async throws {
        try await withRedisFleet(3) { fleet in
            let clients = try ["a", "b", "c", "d"].map { name in
                var configuration = RedlockConfiguration.test(fleet.urls)
                configuration.holderName = HolderName(name)
                return try Redlock(configuration: configuration)
            }
            let order = Order()
            let first = try await clients[0].acquire("r", ttl: .seconds(30), options: .manual)
            try await spread(first, in: fleet)
            var waiting: [Task<Void, any Error>] = []
            for (index, name) in [(1, "b"), (2, "c"), (3, "d")] {
                let client = clients[index]
                waiting.append(
                    Task {
                        // With this TTL, an entry in the queue is renewed so early that it outlasts a stall.
                        let lease = try await client.acquire("r", ttl: .seconds(10), waiting: .seconds(60), options: .manual)
                        order.note(name)
                        await lease.release()
                    })
            }
            try await expect(["b", "c", "d"], in: fleet)
            let queued = try await queue(of: fleet[0])
            await first.release()
            for task in waiting { try await task.value }
            #expect(order.names == queued)
            try await eventually("nothing stays behind") {
                var left = 0
                for server in fleet.servers { left += Int(try await server.cli("EXISTS", "r", Self.key, "redlock.turn:r")) ?? 1 }
                return left == 0
            }
            for client in clients { await client.shutdown() }
        }
    }

    @Test func `tasks of one client queue locally, and only the first enqueues at the nodes`() async throws {
        try await withRedisFleet(3) { fleet in
            try await withRedlock(fleet.urls, { $0.holderName = "one" }) { redlock in
                let first = try await redlock.acquire("r", ttl: .seconds(30), options: .manual)
                let order = Order()
                let executor = InTurn()
                func ask(_ number: Int) -> Task<Void, any Error> {
                    Task(executorPreference: executor) {
                        let lease = try await redlock.acquire("r", ttl: .seconds(30), waiting: .seconds(60), options: .manual)
                        order.note("\(number)")
                        await lease.release()
                    }
                }
                // The first half asks before the nodes have refused the first call, and the second half after that.
                var waiting = (0..<25).map(ask)
                try await expect(["one"], in: fleet)
                #expect(try await redlock.tryAcquire("r") == nil, "it never queues")
                waiting += (25..<50).map(ask)
                let last = Task(executorPreference: executor) { try await redlock.tryAcquire("r") }
                #expect(try await last.value == nil)
                try await expect(["one"], in: fleet)
                await first.release()
                for task in waiting { try await task.value }
                #expect(order.names == (0..<50).map { "\($0)" })
            }
        }
    }

    @Test func `ten thousand tasks that wait for one lock cost the nodes no more than one task`() async throws {
        try await withRedisFleet(1) { fleet in
            try await withRedlock(fleet.urls) { redlock in
                let first = try await redlock.acquire("r", ttl: .seconds(60), options: .extending)
                let order = Order()
                let executor = InTurn()
                let waiting = (0..<10_000).map { number in
                    Task(executorPreference: executor) {
                        let lease = try await redlock.acquire("r", ttl: .seconds(30), waiting: .seconds(100), options: .manual)
                        order.note("\(number)")
                        await lease.release()
                    }
                }
                // This call is answered only once the client has taken all requests before it.
                let last = Task(executorPreference: executor) { try await redlock.tryAcquire("r") }
                #expect(try await last.value == nil)
                try await eventually("one entry for all tasks") { try await queue(of: fleet[0]).count == 1 }
                func enqueueCount() async throws -> Int {
                    let line = try await fleet[0].cli("INFO", "commandstats").split(whereSeparator: \.isNewline).first {
                        $0.hasPrefix("cmdstat_zadd:")
                    }
                    return line.flatMap { Int($0.dropFirst("cmdstat_zadd:calls=".count).prefix { $0.isNumber }) } ?? 0
                }
                try await eventually("only the first one takes its place anew, a few times a second") {
                    let before = try await enqueueCount()
                    try await Task.sleep(for: .seconds(1))
                    return try await enqueueCount() - before < 10
                }
                for task in waiting.dropFirst(100) { task.cancel() }
                await first.release()
                for task in waiting.prefix(100) { try await task.value }
                for task in waiting.dropFirst(100) {
                    do { try await task.value } catch RedlockError.cancelled {}
                }
                #expect(order.names.compactMap { Int($0) }.sorted() == Array(0..<100), "a cancelled task has got the lock")
                #expect(try await fleet[0].cli("EXISTS", "r", Self.key) == "0")
            }
        }
    }

    @Test func `a client that gives up leaves the wait queue, and the next one is served`() async throws {
        try await withRedisFleet(3) { fleet in
            try await withRedlock(fleet.urls, { $0.holderName = "impatient" }) { impatient in
                try await withRedlock(fleet.urls, { $0.holderName = "patient" }) { patient in
                    let first = try await patient.acquire("r", ttl: .seconds(30), options: .manual)
                    try await spread(first, in: fleet)
                    let cancelled = Task { try await impatient.acquire("r", ttl: .seconds(30), waiting: .seconds(60), options: .manual) }
                    try await expect(["impatient"], in: fleet)
                    let served = Task { try await patient.acquire("r", ttl: .seconds(30), waiting: .seconds(60), options: .manual) }
                    try await expect(["impatient", "patient"], in: fleet)
                    cancelled.cancel()
                    try await expect(["patient"], in: fleet)
                    let error = await #expect(throws: RedlockError.self) {
                        try await impatient.acquire("r", ttl: .seconds(30), waiting: .milliseconds(300), options: .manual)
                    }
                    #expect(error?.code == .contended)
                    try await expect(["patient"], in: fleet)
                    await first.release()
                    await (try await served.value).release()
                }
            }
        }
    }

    @Test func `an uncontended lock needs neither a second connection nor a command more`() async throws {
        try await withRedisFleet(1, .init(extra: ["slowlog-log-slower-than 0", "slowlog-max-len 10000"])) { fleet in
            // On a busy machine, an attempt must not be given up and made again.
            try await withRedlock(fleet.urls, { $0.attemptTimeout = .seconds(30) }) { redlock in
                for _ in 0..<3 { await (try await redlock.acquire("r", ttl: .seconds(60), options: .manual)).release() }
                let commands = try await fleet[0].cli("INFO", "commandstats")
                #expect(!commands.contains("cmdstat_subscribe") && !commands.contains("cmdstat_z"), "\(commands)")
                // Each heartbeat runs a script too.
                let words = try await fleet[0].cli("SLOWLOG", "GET", "10000").split(separator: "\n")
                let probes = words.count { $0 == "redlock.probe" }
                #expect(words.count { $0 == "EVALSHA" } - probes == 6, "\(commands)")
            }
        }
    }

    /// Without a wait queue, clients retry after a random backoff, as other libraries do.
    @Test(arguments: [["-zadd"], ["-subscribe"], ["-publish"], ["-hset"], ["resetchannels"], ["resetkeys", "~r", "~redlock.fence:r"]])
    func `a client still waits for locks without an ACL permission that the wait queue needs`(permissions: [String]) async throws {
        try await withRedisServer(without(permissions)) { server in
            try await withRedlock([server.url.replacing("//", with: "//locks:secret@")]) { redlock in
                let lease = try await redlock.acquire("r", ttl: .seconds(60), options: .manual)
                let waiting = Task { try await redlock.acquire("r", ttl: .seconds(60), waiting: .seconds(60), options: .manual) }
                let error = await #expect(throws: RedlockError.self) {
                    try await redlock.acquire("r", ttl: .seconds(60), waiting: .milliseconds(300), options: .manual)
                }
                #expect(error?.code == .contended)
                await lease.release()
                let next = try await waiting.value
                #expect(next.isValid)
                await next.release()
                try await eventually("released") { try await server.cli("EXISTS", "r") == "0" }
            }
        }
    }

    @Test func `the log says once that a node refuses the handover subscription`() async throws {
        try await withRedisFleet(3, without(["-subscribe"])) { fleet in
            let configuration = RedlockConfiguration.test(fleet.urls.map { $0.replacing("//", with: "//locks:secret@") })
            let log = RecordedLog(from: .warning)
            let redlock = try Redlock(configuration: configuration, logger: log.logger)
            let lease = try await redlock.acquire("r", ttl: .seconds(60), options: .manual)
            let waiting = Task { try await redlock.acquire("r", ttl: .seconds(60), waiting: .seconds(60), options: .manual) }
            try await eventually("a warning") {
                log.lines.contains { $0.contains("does not let this client listen") && $0.contains("+subscribe") }
            }
            await lease.release()
            await (try await waiting.value).release()
            await redlock.shutdown()
            #expect(log.lines.count { $0.contains("does not let this client listen") } == 1 && !"\(log.lines)".contains("secret"))
        }
    }

    @Test func `a key of another type under the wait queue's name is left alone`() async throws {
        try await withRedisServer { server in
            try await server.perform("SET", Self.key, "somebody's")
            try await withRedlock([server.url]) { redlock in
                let lease = try await redlock.acquire("r", ttl: .seconds(60), options: .manual)
                let waiting = Task { try await redlock.acquire("r", ttl: .seconds(60), waiting: .seconds(60), options: .manual) }
                try await Task.sleep(for: .milliseconds(50))
                await lease.release()
                await (try await waiting.value).release()
                #expect(try await server.cli("GET", Self.key) == "somebody's")
            }
        }
    }

    @Test func `a lost handover subscription does not keep a client from the lock`() async throws {
        try await withRedisFleet(3) { fleet in
            try await withRedlock(fleet.urls) { redlock in
                let lease = try await redlock.acquire("r", ttl: .seconds(60), options: .manual)
                let waiting = Task { try await redlock.acquire("r", ttl: .seconds(60), waiting: .seconds(60), options: .manual) }
                for server in fleet.servers {
                    try await eventually("a subscription") {
                        try await server.cli("CLIENT", "KILL", "TYPE", "pubsub") == "1"
                    }
                }
                await lease.release()
                await (try await waiting.value).release()
            }
        }
    }
}
