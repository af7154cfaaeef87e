import Foundation
import RedisServers
import TestSupport
import Testing

/// Groups of servers, and the scoped functions that stop them.
@Suite(.takesTurns, .timeLimit(.minutes(2)))
struct RedisFleetTests {
    private struct Failure: Error {}

    @Test("two groups that start concurrently are ten different servers")
    func twoFleets() async throws {
        async let first = RedisFleet.start()
        async let second = RedisFleet.start(5, .init(password: "secret"))
        let fleets = try await [first, second]
        let servers = fleets.flatMap(\.servers)
        #expect(Set(servers.map(\.port)).count == 10)
        #expect(Set(servers.map(\.directoryPath)).count == 10)
        let pids = Set(servers.compactMap(\.pid))
        #expect(pids.count == 10)
        for (index, server) in servers.enumerated() {
            #expect(try await server.cli("SET", "me", "\(index)") == "OK")
        }
        for (index, server) in servers.enumerated() {
            #expect(try await server.cli("GET", "me") == "\(index)")
        }
        #expect(fleets[0].urls == fleets[0].servers.map(\.url))
        #expect(fleets[1][3] === fleets[1].servers[3])
        for fleet in fleets { await fleet.stop() }
        await fleets[0].stop()
        #expect(!pids.contains(where: ProcessTable.contains))
    }

    @Test("the servers of a group can have different options, and be killed and restarted concurrently")
    func differing() async throws {
        let fleet = try await RedisFleet.start([.init(), .init(password: "a"), .init(appendonly: true)])
        #expect(try await fleet[1].cli("AUTH", "a") == "OK")
        await withTaskGroup { group in
            for server in fleet.servers { group.addTask { await server.kill() } }
        }
        #expect(fleet.servers.allSatisfy { $0.pid == nil })
        try await withThrowingDiscardingTaskGroup { group in
            for server in fleet.servers { group.addTask { try await server.restart() } }
        }
        #expect(fleet.servers.allSatisfy { $0.pid != nil })
        await fleet.stop()
    }

    @Test("if one server cannot start, the others are stopped")
    func failingStart() async throws {
        let name = "redlock-failing-\(getpid())"
        let title = "proc-title-template \(name)"
        try await withRedisServer(.init(extra: [title])) { _ async throws in #expect(try ProcessTable.mentions(name)) }
        let options = ["", "no-such-option yes", ""].map { RedisServer.Options(extra: [title, $0]) }
        await #expect(throws: RedisServerError.self) { try await RedisFleet.start(options) }
        #expect(try !ProcessTable.mentions(name))
    }

    @Test("the servers are stopped if the body throws")
    func throwing() async throws {
        var pids: [Int32] = []
        await #expect(throws: Failure.self) {
            try await withRedisFleet(3) { fleet in
                pids = fleet.servers.compactMap(\.pid)
                throw Failure()
            }
        }
        #expect(pids.count == 3)
        #expect(!pids.contains(where: ProcessTable.contains))
    }

    @Test("the server is stopped if the body is cancelled")
    func cancelled() async throws {
        let (started, continuation) = AsyncStream<Int32>.makeStream()
        let task = Task {
            try await withRedisServer { server in
                continuation.yield(server.pid ?? 0)
                try await Task.sleep(for: .seconds(60))
            }
        }
        let pid = try #require(await started.first { _ in true })
        #expect(ProcessTable.contains(pid))
        task.cancel()
        await #expect(throws: CancellationError.self) { try await task.value }
        #expect(!ProcessTable.contains(pid))
    }
}
