import RedisServers
import Redlock
import TestSupport
import Testing

/// More concurrent requests than the node clients have capacity for.
@Suite(.takesTurns(alone: true), .timeLimit(.minutes(5))) struct OverloadTests {
    @Test func `everybody gets a lock, however many ask at once`() async throws {
        try await withRedisFleet(3) { fleet in
            let requests = 10_000
            // An attempt has time enough, also while neighbours keep the servers from running.
            let settings = { (configuration: inout RedlockConfiguration) in
                configuration.waiting = .seconds(120)
                configuration.attemptTimeout = .seconds(30)
            }
            try await withRedlock(fleet.urls, settings) { redlock in
                var leases: [Lease] = []
                var failures: [String: Int] = [:]
                await withTaskGroup(of: Result<Lease?, any Error>.self) { group in
                    for number in 0..<requests {
                        group.addTask {
                            do { return .success(try await redlock.tryAcquire("r\(number)", ttl: .seconds(60), options: .manual)) } catch {
                                return .failure(error)
                            }
                        }
                    }
                    for await result in group {
                        switch result {
                        case .success(let lease?): leases.append(lease)
                        case .success(nil): failures["taken", default: 0] += 1
                        case .failure(let error): failures["\((error as? RedlockError)?.code.description ?? "\(error)")", default: 0] += 1
                        }
                    }
                }
                #expect(leases.count == requests, "\(failures)")
                await withTaskGroup(of: Void.self) { group in
                    for lease in leases { group.addTask { await lease.release() } }
                }
            }
        }
    }

    @Test(arguments: [1, 3])
    func `a call that a node has answered with an error reports that error, although others wait for their turn`(nodes: Int) async throws {
        try await withRedisFleet(nodes) { fleet in
            // The releases of the other locks keep the node busy while the errors are read.
            let breakCounters = "for n = 1, 2000, 2 do redis.call('RPUSH', 'redlock.fence:r' .. n, 'theirs') end"
            for server in fleet.servers { try await server.perform("EVAL", breakCounters, "0") }
            for server in fleet.servers.dropFirst(2) { await server.kill() }
            try await withRedlock(fleet.urls, { $0.connection.requestLimit = 16 }) { redlock in
                let errors = await withTaskGroup(of: RedlockError?.self) { group in
                    for number in 1...2_000 {
                        group.addTask {
                            do { try await redlock.withLockIfAvailable("r\(number)") {} } catch { return error as? RedlockError }
                            return nil
                        }
                    }
                    return await group.compactMap(\.self).reduce(into: []) { $0.append($1) }
                }
                let answered = errors.filter { $0.nodes.prefix(2).contains { $0.outcome == .failed } }
                #expect(answered.contains { $0.debugDescription.contains("WRONGTYPE") })
                #expect(answered.first { !$0.message.hasPrefix("cannot lock") } == nil)
            }
        }
    }

    @Test func `many that wait for the nodes to connect can be cancelled at once`() async throws {
        try await withRedisFleet(3) { fleet in
            for server in fleet.servers { server.pause() }
            try await withRedlock(fleet.urls, { $0.connection.timeout = .seconds(300) }) { redlock in
                await withTaskGroup(of: RedlockError.Code?.self) { group in
                    for number in 0..<20_000 {
                        group.addTask {
                            do throws(RedlockError) {
                                _ = try await redlock.acquire("r\(number)", ttl: .seconds(60), waiting: .seconds(600), options: .manual)
                                return nil
                            } catch {
                                return error.code
                            }
                        }
                    }
                    group.cancelAll()
                    for await code in group { #expect(code == .cancelled) }
                }
            }
            for server in fleet.servers { server.resume() }
        }
    }
}
