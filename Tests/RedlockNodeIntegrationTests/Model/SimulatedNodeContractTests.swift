import Foundation
import RedisServers
import RedlockCore
import RedlockNode
import RedlockNodeModel
import RedlockSimulation
import TestSupport
import Testing

/// Compares the node model with a real redis-server: the same random commands must give the same replies and ttls.
@Suite(.takesTurns) struct SimulatedNodeContractTests {
    /// A server's reply, with its clock right before and after the command. The model runs at the server's time, so
    /// network delays cannot change which queue entries have expired.
    private struct TimedReply {
        let text: String
        let (start, end): (Instant, Instant)

        init?(_ reply: RESPValue) {
            guard case .array(let parts) = reply, parts.count > 1, let start = parts[0].text.flatMap({ Int64($0) }),
                let end = parts[1].text.flatMap({ Int64($0) })
            else { return nil }
            self.start = Instant(nanoseconds: start * 1_000)
            self.end = Instant(nanoseconds: end * 1_000)
            text = parts.count > 2 ? parts[2].printed : ""
        }

        /// How long the command took, in milliseconds. The script reads the clock several times, and the model only
        /// once.
        var duration: Int64 { (end - start).wholeMilliseconds }
    }

    @Test("A simulated node answers like a real one", .timeLimit(.minutes(2)), arguments: [1, 2, 3] as [UInt64])
    func contract(seed: UInt64) async throws {
        try await withServerAndNode { server, real in
            var random = PRNG(seed: seed)
            var node = SimulatedNode(startedAt: Self.now)
            var granted = 0
            // How many milliseconds a ttl or a clock-based proposal may be off. A key's expiry depends on when the
            // command that set it ran, so the slowest command so far counts for all that follow.
            var tolerance: Int64 = 2
            // Only newer servers support SET IFEQ.
            let supportsIfEqual = try await server.cli("SET", "a", "x", "IFEQ", "x", "PXAT", "1").isEmpty
            for step in 0..<500 {
                let command = Self.command(&random, supportsIfEqual: supportsIfEqual)
                let printed = try #require(
                    try await TimedReply(real.client.link.command(Self.timed(command.arguments()), timeout: .seconds(10))))
                tolerance = max(tolerance, printed.duration + 2)
                let reply = node.apply(command, at: printed.start)
                #expect(
                    Self.agree(reply.text, printed.text, command, within: tolerance),
                    "step \(step): \(command) gave \(printed.text), the model says \(reply.text)")
                // Proposals follow two readings of the clock; the model goes on with the server's.
                if case .acquire(let key, _, _, _, _, let fenceTTL, _) = command, let proposal = UInt64(printed.text), proposal > 0 {
                    granted += 1
                    _ = node.apply(.set(.fence(key), .counter(proposal), ttl: fenceTTL), at: printed.start)
                }
                if case .setIfAbsent(_, _, 1) = command { try await Task.sleep(for: .milliseconds(20)) }
            }
            #expect(granted > 1)
        }
    }

    @Test("Both know a script by its digest when it was loaded or sent in full, and neither after a flush", .timeLimit(.minutes(1)))
    func scripts() async throws {
        try await withServerAndNode { _, real in
            func print(_ arguments: [String]) async throws -> String {
                let command = arguments.map { Array($0.utf8) }
                return try await real.client.link.commands([command], timeout: .seconds(10), sendsMissingScripts: false)[0].printed
            }
            _ = try await print(["SCRIPT", "FLUSH"])
            var random = PRNG(seed: 4)
            var model = NodeServer(SimulatedNode(startedAt: Self.now), number: 0)
            let key = LockKey("a")
            let token = LockToken(high: 7, low: 1)
            let release = NodeCommand.release(key, token: token, member: nil)
            let extend = NodeCommand.extend(key, token: token, ttl: 60_000)
            var missing = 0
            for step in 0..<60 {
                let command = random.pick([release, extend])
                let script = command == release ? LockScripts.release : LockScripts.extend
                var arguments = command.arguments()
                switch random.below(6) {
                case 0:
                    _ = try await print(["SCRIPT", "FLUSH"])
                    model.node.scripts = []
                    continue
                case 1: arguments = ["SCRIPT", "LOAD", script.source]
                case 2: break
                default: arguments.replaceSubrange(0..<2, with: ["EVALSHA", script.digest])
                }
                let printed = try await print(arguments)
                let reply = String(decoding: model.reply(to: arguments.map { Array($0.utf8) }, at: Self.now), as: UTF8.self)
                if reply.hasPrefix("-NOSCRIPT") { missing += 1 }
                let agrees = reply.hasPrefix("-NOSCRIPT") ? printed.hasPrefix("NOSCRIPT") : reply.dropFirst().contains(printed)
                #expect(agrees, "step \(step): \(command) gave \(printed), the model says \(reply)")
            }
            #expect(missing > 3)
        }
    }

    private static var now: Instant { Instant(nanoseconds: Int64(Date().timeIntervalSince1970 * 1_000_000) * 1_000) }

    private static func command(_ random: inout PRNG, supportsIfEqual: Bool) -> NodeCommand {
        let key = LockKey(random.pick(["a", "b"]))
        let token = LockToken(high: 7, low: UInt64(random.below(3)))
        let ttl = random.pick([30_000, 60_000, 90_000] as [Int64])
        let fence = UInt64(now.nanoseconds / 1_000 + random.pick([-5_000_000, 5_000_000]))
        if supportsIfEqual, random.chance(1, in: 5) { return .setIfEqual(key, token: token, ttl: random.pick([nil, ttl])) }
        switch random.below(29) {
        case 0: return .setIfAbsent(key, token: token, ttl: random.pick([1, ttl]))
        case 1...3:
            // Counters that run ahead of the clock, and hints on either side of it.
            let hint = now.nanoseconds / 1_000 + random.pick([-10_000_000, 0, 10_000_000])
            return .acquire(key, token: token, ttl: ttl, hint: hint, clamp: 1_000_000, fenceTTL: 86_400_000)
        case 4: return .raise(key, token: token, fence: fence, fenceTTL: 86_400_000)
        case 5, 6: return .extend(key, token: token, ttl: ttl, keeping: ttl == 60_000 ? ExtendedCounter(fence: fence, ttl: 60_000) : nil)
        case 7, 8:
            return .release(
                key, token: token, member: random.chance(1, in: 2) ? LockToken(high: 1, low: token.low) : nil,
                rest: random.chance(1, in: 3) ? ttl : nil, cooldown: "redlock.cooldown 1 2")
        case 20, 21: return .acquireShared(key, token: token, ttl: ttl)
        case 22, 23: return .extendShared(key, token: token, ttl: ttl)
        case 24...27:
            return .releaseShared(
                key, token: token, member: random.chance(1, in: 2) ? LockToken(high: 1, low: token.low) : nil,
                rest: random.chance(1, in: 4) ? ttl : nil)
        case 14...19:
            // Each waiter has one member, and may give back a previous token. Some claim a subscription that does not
            // exist.
            let request = QueuedRequest(
                member: LockToken(high: 1, low: token.low), since: Int64(random.below(3)), listens: random.chance(1, in: 2),
                token: token, ttl: ttl, hint: random.chance(1, in: 3) ? 0 : now.nanoseconds / 1_000, clamp: 1_000_000,
                fenceTTL: 86_400_000, isShared: random.chance(1, in: 2))
            return .enqueue(key, request, insteadOf: random.chance(1, in: 2) ? LockToken(high: 7, low: UInt64(random.below(3))) : nil)
        case 9: return .get(random.pick([.lock(key), .fence(key)]))
        case 10: return .pttl(random.pick([.lock(key), .fence(key)]))
        case 11: return .delete(random.pick([.lock(key), .fence(key)]))
        case 12: return .set(.lock(key), .token(token), ttl: random.pick([nil, ttl]))
        case 13: return .set(.broken(key, random.chance(1, in: 4) ? .shared : .token(token)), .text("1"), ttl: ttl)
        default: return .flush
        }
    }

    /// Wraps a command or a script in a script that also returns the server's clock.
    private static func timed(_ arguments: [String]) -> [String] {
        let isScript = arguments[0] == "EVAL"
        let source = """
            local function clock()
              local time = redis.call('TIME')
              return string.format('%.0f', time[1] * 1000000 + time[2])
            end
            local function run()
              \(isScript ? arguments[1] : "return redis.call(unpack(ARGV))")
            end
            -- Newer servers count a key's time from when they received the command, and so does this key's.
            redis.call('SET', 'clock', '')
            redis.call('PEXPIREAT', 'clock', 10000000000000)
            local received = (10000000000000 - redis.call('PTTL', 'clock')) * 1000
            local start = string.format('%.0f', math.min(received + 999, clock()))
            local reply = run()
            return {start, clock(), reply}
            """
        return ["EVAL", source] + (isScript ? Array(arguments[2...]) : ["0"] + arguments)
    }

    private static func agree(_ model: String, _ server: String, _ command: NodeCommand, within tolerance: Int64) -> Bool {
        if model == server { return true }
        guard let a = Int64(model), let b = Int64(server) else { return false }
        switch command {
        case .pttl: return a > 0 && b > 0 && abs(a - b) < tolerance
        case .acquire where a > 0 && b > 0, .enqueue where a > 1 && b > 1: return abs(a - b) < tolerance * 1_000
        case .acquire where a < 0 && b < 0, .enqueue where a < 0 && b < 0: return abs(a - b) < tolerance
        default: return false
        }
    }
}
