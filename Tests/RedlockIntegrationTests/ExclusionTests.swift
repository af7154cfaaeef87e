import RedisServers
import Redlock
import Synchronization
import TestSupport
import Testing

@Suite(.takesTurns(alone: true), .timeLimit(.minutes(3))) struct ExclusionTests {
    /// Reads a value and writes one more. Updates are lost as soon as two clients do that at once.
    final class Account: Sendable {
        private struct State {
            var balance = 0
            var inside = 0
            var overlaps = 0
            var tokens: [UInt64] = []
        }

        private let state = Mutex(State())

        var total: Int { state.withLock { $0.balance } }
        var overlaps: Int { state.withLock { $0.overlaps } }
        /// The fencing tokens of those who were inside, in their order.
        var tokens: [UInt64] { state.withLock { $0.tokens } }

        /// This must be all that a holder does, because an overlap with any other work would go unnoticed.
        func deposit(_ token: UInt64, taking duration: Duration) async throws {
            let balance = state.withLock { state in
                if state.inside > 0 { state.overlaps += 1 }
                state.inside += 1
                state.tokens.append(token)
                return state.balance
            }
            defer { state.withLock { $0.inside -= 1 } }
            try await Task.sleep(for: duration)
            state.withLock { $0.balance = balance + 1 }
        }
    }

    @Test(arguments: [true, false]) func `only one of hundreds of tasks in several clients holds the lock at a time`(fencing: Bool)
        async throws
    {
        try await withRedisFleet(3) { fleet in
            let account = Account()
            try await withThrowingTaskGroup(of: Void.self) { clients in
                for _ in 0..<4 {
                    clients.addTask {
                        try await withRedlock(fleet.urls, { $0.fencing = fencing }) { redlock in
                            try await withThrowingTaskGroup(of: Void.self) { group in
                                for _ in 0..<60 {
                                    group.addTask {
                                        try await redlock.withLock("account", ttl: .seconds(10), waiting: .seconds(120)) { lease in
                                            try await account.deposit(lease.fencingToken, taking: .milliseconds(3))
                                        }
                                    }
                                }
                                try await group.waitForAll()
                            }
                        }
                    }
                }
                try await clients.waitForAll()
            }
            #expect(account.total == 240)
            #expect(account.overlaps == 0)
            // Fencing tokens must rise in the order in which the lock was held.
            if fencing { #expect(zip(account.tokens, account.tokens.dropFirst()).allSatisfy { $0 < $1 }) }
        }
    }

    @Test(.long) func `nodes that die and come back one after the other let nobody in twice`() async throws {
        try await withRedisFleet(5) { fleet in
            let account = Account()
            // Restarted nodes have forgotten everything, so the quarantine is on here.
            let configure: @Sendable (inout RedlockConfiguration) -> Void = {
                $0.quarantinesRestartedNodes = true
                $0.maxTTL = .seconds(2)
            }
            try await withThrowingTaskGroup(of: Void.self) { group in
                for _ in 0..<10 {
                    group.addTask {
                        try await withRedlock(fleet.urls, configure) { redlock in
                            for _ in 0..<10 {
                                try await redlock.withLock("account", ttl: .seconds(2), waiting: .seconds(120)) { lease in
                                    try await account.deposit(lease.fencingToken, taking: .milliseconds(20))
                                }
                            }
                        }
                    }
                }
                group.addTask {
                    // Restarts follow the deposits, because a timer would spend them on the first quarantine, when nobody locks.
                    for (index, deposits) in [(0, 10), (3, 30), (1, 50)] {
                        try await eventually("\(deposits) deposits", within: .seconds(120)) { account.tokens.count >= deposits }
                        await fleet.servers[index].kill()
                        try await fleet.servers[index].restart()
                    }
                }
                try await group.waitForAll()
            }
            #expect(account.total == 100)
            #expect(account.overlaps == 0)
        }
    }
}
