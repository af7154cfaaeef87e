package import RedlockCore
import RedlockNode

/// A simulated node that speaks the real protocol: bytes in, bytes out.
package struct NodeServer {
    package var node: SimulatedNode
    /// The answer to every command about locks, such as `-LOADING …` or `-BUSY …`.
    package var complaint: String?
    /// Whether the user may run scripts.
    package var allowsScripts = true
    /// How many seconds too much INFO reports as the uptime.
    package var overstatedUptime: Int64 = 0
    /// The text that clients write after their tokens, to read it again.
    private var names: [LockToken: [UInt8]] = [:]

    /// Tells servers apart, as the first digits of their run id.
    private let number: Int

    package init(_ node: SimulatedNode, number: Int) {
        self.node = node
        self.number = number
    }

    /// Executes one command as of `now` on the node's own clock.
    ///
    /// - Parameter execute: applies a command to the node, for callers that watch or change it.
    package mutating func reply(
        to arguments: [[UInt8]], at now: Instant, execute: ((NodeCommand, inout SimulatedNode) -> NodeReply)? = nil
    ) -> [UInt8] {
        let name = String(decoding: arguments.first ?? [], as: UTF8.self).uppercased()
        switch name {
        case "SCRIPT" where !allowsScripts, "EVAL" where !allowsScripts, "EVALSHA" where !allowsScripts:
            return Self.error("NOPERM this user has no permissions to run the '\(name.lowercased())' command")
        case "AUTH", "SELECT", "CLIENT": return Self.status("OK")
        case "PING": return Self.status("PONG")
        case "CLUSTER": return Self.error("ERR This instance has cluster support disabled")
        case "SUBSCRIBE":
            return Self.array([Self.bulk(Array("subscribe".utf8)), Self.bulk(arguments.last ?? []), Array(":1\r\n".utf8)])
        case "INFO" where arguments.count == 2: return complaint.map(Self.error) ?? Self.bulk(Array(replication.utf8))
        case "INFO": return complaint.map(Self.error) ?? Self.bulk(Array(info(at: now).utf8))
        case "TIME":
            let microseconds = now.nanoseconds / 1_000
            return Self.array([Self.bulk(microseconds / 1_000_000), Self.bulk(microseconds % 1_000_000)])
        case "SCRIPT":
            guard let script = arguments.last.flatMap({ Self.scripts[String(decoding: $0, as: UTF8.self)] }) else { break }
            node.scripts.insert(script.digest)
            return Self.bulk(Array(script.digest.utf8))
        // The write probe, whose key never exists.
        case "SET" where arguments.count == 4: return complaint.map(Self.error) ?? bytes(of: .null)
        case "EXISTS":
            let count = arguments.dropFirst().count { node.entry(Self.key(String(decoding: $0, as: UTF8.self)), at: now) != nil }
            return complaint.map(Self.error) ?? Array(":\(count)\r\n".utf8)
        default: break
        }
        guard let command = command(name, arguments) else { return Self.error("ERR unknown command '\(name)'") }
        if let complaint { return Self.error(complaint) }
        if name.hasPrefix("EVAL"), let script = Self.scripts[String(decoding: arguments[1], as: UTF8.self)] {
            if name == "EVAL" { node.scripts.insert(script.digest) }
            guard node.scripts.contains(script.digest) else { return Self.error("NOSCRIPT No matching script. Please use EVAL.") }
        }
        return bytes(of: execute.map { $0(command, &node) } ?? node.apply(command, at: now))
    }

    /// What `redlock admit` does.
    package mutating func admit(at now: Instant) {
        guard let identity = try? ServerIdentity(ServerInfo(info(at: now)), readAt: now) else { return }
        _ = reply(to: AdmissionMark.command(admitting: identity).map { Array($0.utf8) }, at: now)
    }

    private var runID: String { "\(10_000_000 + number)000000000000000000000000\(10_000_000 + node.run)" }

    private func info(at now: Instant) -> String {
        """
        redis_version:7.0.15\r\nredis_mode:standalone\r\nrun_id:\(runID)\r
        server_time_usec:\(now.nanoseconds / 1_000)\r\nuptime_in_seconds:\(node.uptime(at: now) + overstatedUptime)\r
        \(replication)maxmemory_policy:noeviction\r\naof_enabled:0\r\n
        """
    }

    private var replication: String { "role:master\r\nmaster_replid:\(runID)\r\nconnected_slaves:0\r\n" }

    // MARK: Subscriptions

    package static func inbox(subscribedBy arguments: [[UInt8]]) -> UInt64? {
        guard arguments.count == 2, arguments[0].elementsEqual("SUBSCRIBE".utf8) else { return nil }
        return UInt64(String(decoding: arguments[1].suffix(16), as: UTF8.self), radix: 16)
    }

    /// The token whose key a command deletes at once.
    package static func token(releasedBy arguments: [[UInt8]]) -> LockToken? {
        guard (5...6).contains(arguments.count), arguments[1].elementsEqual(LockScripts.release.digest.utf8) else { return nil }
        return token(arguments[4])
    }

    /// The messages that the last command sent, each with its inbox.
    package mutating func takeMessages() -> [(inbox: UInt64, bytes: [UInt8])] {
        guard !node.handovers.isEmpty else { return [] }
        defer { node.handovers = [] }
        return node.handovers.map { turn, fence, time in
            let digits = turn.member.wireForm
            let proof = turn.wantsProof ? " \(time.nanoseconds / 1_000) \(runID)" : ""
            let text = "\(digits.suffix(16)) \(fence) \(turn.token.wireForm)\(proof)"
            let parts = ["message", "\(LockKey.inboxPrefix)\(digits.prefix(16))", text].map { Self.bulk(Array($0.utf8)) }
            return (turn.member.high, Self.array(parts))
        }
    }

    // MARK: What a command asks for

    /// By their digests, and by their sources.
    private static let scripts = Dictionary(uniqueKeysWithValues: LockScripts.all.flatMap { [($0.digest, $0), ($0.source, $0)] })

    private mutating func command(_ name: String, _ arguments: [[UInt8]]) -> NodeCommand? {
        func text(_ index: Int) -> String { index < arguments.count ? String(decoding: arguments[index], as: UTF8.self) : "" }
        func number(_ index: Int) -> Int64 { Int64(text(index)) ?? 0 }
        switch name {
        case "SET" where arguments.count == 5:
            return .set(Self.key(text(1)), .text(text(2)), ttl: number(4) * (text(3) == "EX" ? 1_000 : 1))
        case "SET" where arguments.count == 6: return .setIfAbsent(LockKey(text(1)), token: token(arguments[2]), ttl: number(5))
        case "SET" where arguments.count == 7 && text(3) == "IFEQ" && arguments[2] == arguments[4]:
            return .setIfEqual(LockKey(text(1)), token: token(arguments[2]), ttl: text(5) == "PX" ? number(6) : nil)
        case "GET": return .get(Self.key(text(1)))
        case "PTTL": return .pttl(Self.key(text(1)))
        case "DEL": return .delete(Self.key(text(1)))
        case "EVALSHA", "EVAL":
            guard let script = Self.scripts[text(1)], (1...2).contains(number(2)), arguments.count > 3 + Int(number(2)) else { return nil }
            let (key, first) = (LockKey(text(3)), 3 + Int(number(2)))
            let token = token(arguments[first])
            func member() -> LockToken? { text(5).isEmpty ? nil : self.token(arguments[5]) }
            let rest = arguments.count > 6 ? number(6) : nil
            switch script {
            case LockScripts.acquire:
                return .acquire(
                    key, token: token, ttl: number(first + 1), hint: number(first + 2), clamp: number(first + 3),
                    fenceTTL: number(first + 4))
            case LockScripts.raise:
                return .raise(key, token: token, fence: UInt64(clamping: number(first + 1)), fenceTTL: number(first + 2))
            case LockScripts.extend:
                let counter = KeptCounter(fence: UInt64(clamping: number(first + 3)), ttl: number(first + 2))
                return .extend(key, token: token, ttl: number(first + 1), keeping: arguments.count > first + 3 ? counter : nil)
            case LockScripts.enqueue:
                let kind = number(9)
                let turn = QueuedRequest(
                    member: self.token(arguments.count > 6 ? arguments[6] : []), since: number(7), listens: kind % 2 == 1,
                    token: token, ttl: number(5), hint: number(10), clamp: number(11), fenceTTL: number(12),
                    isShared: kind == 2 || kind == 3, wantsProof: kind == 5)
                return .enqueue(key, turn, insteadOf: text(8).isEmpty ? nil : self.token(arguments[8]))
            case LockScripts.acquireShared: return .acquireShared(key, token: token, ttl: number(first + 1))
            case LockScripts.extendShared: return .extendShared(key, token: token, ttl: number(first + 1))
            case LockScripts.releaseShared: return .releaseShared(key, token: token, member: member(), rest: rest)
            default: return .release(key, token: token, member: member(), rest: rest)
            }
        default: return nil
        }
    }

    private static func key(_ name: String) -> NodeKey {
        let prefix = "\(LockKey.fencePrefix)"
        return name.hasPrefix(prefix) ? .fence(LockKey(String(name.dropFirst(prefix.count)))) : .lock(LockKey(name))
    }

    /// A lock's value is 32 hexadecimal digits, perhaps with a name after them.
    private mutating func token(_ value: [UInt8]) -> LockToken {
        let token = Self.token(value)
        if value.count > LockToken.wireLength { names[token] = Array(value[LockToken.wireLength...]) }
        return token
    }

    private static func token(_ value: [UInt8]) -> LockToken {
        func half(_ digits: ArraySlice<UInt8>) -> UInt64 { UInt64(String(decoding: digits, as: UTF8.self), radix: 16) ?? 0 }
        return LockToken(high: half(value.prefix(16)), low: half(value.dropFirst(16).prefix(16)))
    }

    // MARK: What it answers

    private func bytes(of reply: NodeReply) -> [UInt8] {
        switch reply {
        case .ok: return Self.status("OK")
        case .null: return Array("$-1\r\n".utf8)
        case .integer(let value): return Array(":\(value)\r\n".utf8)
        case .wrongType: return Self.error("WRONGTYPE Operation against a key holding the wrong kind of value")
        case .value(.token(let token)):
            return Self.bulk(Array(token.wireForm.utf8) + (names[token] ?? []))
        case .value(.counter(let count)): return Self.bulk(Int64(clamping: count))
        case .value(.shared): return Self.bulk(LockValue.shared)
        case .value(.text(let text)): return Self.bulk(Array(text.utf8))
        case .value(.list): return Self.error("ERR not simulated")
        }
    }

    private static func status(_ text: String) -> [UInt8] { Array("+\(text)\r\n".utf8) }
    private static func error(_ text: String) -> [UInt8] { Array("-\(text)\r\n".utf8) }
    private static func bulk(_ value: Int64) -> [UInt8] { bulk(Array("\(value)".utf8)) }
    private static func bulk(_ value: [UInt8]) -> [UInt8] { Array("$\(value.count)\r\n".utf8) + value + [0x0D, 0x0A] }
    private static func array(_ elements: [[UInt8]]) -> [UInt8] { Array("*\(elements.count)\r\n".utf8) + elements.joined() }
}
