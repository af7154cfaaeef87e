import NIOCore
import RedlockCore
import TestSupport
import Testing

@testable import RedlockNode

/// The exact bytes of requests. Other Redlock libraries and the scripts depend on them.
@Suite("CommandBatch", .takesTurns)
struct CommandBatchTests {
    static let token = LockToken(high: 0x0123_4567_89AB_CDEF, low: 0xFEDC_BA98_7654_3210)
    static let floor = "redlock.fence:redlock.floor"
    static let digits = "0123456789abcdeffedcba9876543210"
    static let fences = FencingParameters(quarantine: .seconds(60))
    static let all = NodeSet.all(3)
    static let ticket = NodeTicket(.acquire, lease: 0, round: 0)

    /// Encodes a command as RESP, independently of the code under test.
    private static func command(_ arguments: String...) -> String {
        arguments.reduce("*\(arguments.count)\r\n") { $0 + "$\($1.utf8.count)\r\n\($1)\r\n" }
    }

    private static func batch(
        _ requests: NodeRequest..., key: String = "orders/42", hint: Int64 = 0, as form: CommandBatch.ScriptForm = .digest
    )
        -> String
    {
        var batch = CommandBatch(allocator: ByteBufferAllocator())
        for request in requests { batch.append(request, key: LockKey(key), fences: fences, hint: hint, as: form, to: all, ticket) }
        return String(buffer: batch.buffer)
    }

    private static func release(as form: CommandBatch.ScriptForm = .digest) -> String {
        var batch = CommandBatch(allocator: ByteBufferAllocator())
        batch.append(releaseOf: token, key: LockKey("k"), as: form, to: all, ticket)
        return String(buffer: batch.buffer)
    }

    @Test("an acquire without fencing is SET key token NX PX ms, as every Redlock library writes it")
    func plainAcquire() {
        #expect(
            Self.batch(.acquire(token: Self.token, ttl: .seconds(10), fencing: false))
                == "*6\r\n$3\r\nSET\r\n$9\r\norders/42\r\n$32\r\n\(Self.digits)\r\n$2\r\nNX\r\n$2\r\nPX\r\n$5\r\n10000\r\n")
    }

    @Test("a fenced acquire is EVALSHA with lock and counter, token, ttl, hint and the floor")
    func fencedAcquire() {
        #expect(
            Self.batch(.acquire(token: Self.token, ttl: .milliseconds(1_500), fencing: true), hint: 1_763_700_000_123_456)
                == Self.command(
                    "EVALSHA", LockScripts.acquire.digest, "2", "orders/42", "redlock.fence:orders/42", Self.digits, "1500",
                    "1763700000123456", Self.floor))
    }

    @Test(
        "a fenced acquire also carries the clamp and the counter's ttl if either is unusual",
        arguments: [(2, "500000", "600000"), (300, "1000000", "660000")])
    func unusualFencing(quarantine: Int64, clamp: String, counterTTL: String) {
        var batch = CommandBatch(allocator: ByteBufferAllocator())
        batch.append(
            .acquire(token: Self.token, ttl: .seconds(1), fencing: true), key: LockKey("k"),
            fences: FencingParameters(quarantine: .seconds(quarantine)), hint: 7, to: Self.all, Self.ticket)
        #expect(
            String(buffer: batch.buffer)
                == Self.command(
                    "EVALSHA", LockScripts.acquire.digest, "2", "k", "redlock.fence:k", Self.digits, "1000", "7", Self.floor, clamp,
                    counterTTL))
    }

    @Test("a raise is EVALSHA with token, fence and the counter's ttl")
    func raise() {
        #expect(
            Self.batch(.raise(token: Self.token, fence: 77))
                == Self.command(
                    "EVALSHA", LockScripts.raise.digest, "2", "orders/42", "redlock.fence:orders/42", Self.digits, "77", "600000"))
    }

    @Test("an extension is EVALSHA with token and ttl")
    func extend() {
        #expect(
            Self.batch(.extend(token: Self.token, ttl: .seconds(30)))
                == Self.command("EVALSHA", LockScripts.extend.digest, "1", "orders/42", Self.digits, "30000"))
        var batch = CommandBatch(allocator: ByteBufferAllocator())
        batch.append(
            .extend(token: Self.token, ttl: .seconds(30)), key: LockKey("k"), fences: Self.fences, hint: 0, fence: 77, to: Self.all,
            Self.ticket)
        #expect(
            String(buffer: batch.buffer)
                == Self.command("EVALSHA", LockScripts.extend.digest, "1", "k", Self.digits, "30000", "600000", "77"))
    }

    @Test("a release is EVALSHA with the token")
    func releases() {
        #expect(Self.release() == Self.command("EVALSHA", LockScripts.release.digest, "1", "k", Self.digits))
    }

    @Test("without scripts, an extension and a release are SET IFEQ, and their replies are read as such")
    func withoutScripts() {
        var batch = CommandBatch(allocator: ByteBufferAllocator(), holder: "me", usesScripts: false)
        batch.append(
            .acquire(token: Self.token, ttl: .seconds(9), fencing: false), key: LockKey("k"), fences: Self.fences, hint: 0, to: Self.all,
            Self.ticket)
        batch.append(
            .extend(token: Self.token, ttl: .seconds(9)), key: LockKey("k"), fences: Self.fences, hint: 0, to: Self.all,
            NodeTicket(.extend, lease: 3, round: 4))
        batch.append(releaseOf: Self.token, key: LockKey("k"), to: Self.all, NodeTicket(.release, lease: 3, round: 5))
        let value = "\(Self.digits) me"
        #expect(
            String(buffer: batch.buffer) == Self.command("SET", "k", value, "NX", "PX", "9000")
                + Self.command("SET", "k", value, "IFEQ", value, "PX", "9000") + Self.command("SET", "k", value, "IFEQ", value, "PXAT", "1")
        )
        #expect(
            batch.tickets == [Self.ticket, NodeTicket(.plainExtend, lease: 3, round: 4), NodeTicket(.plainRelease, lease: 3, round: 5)])
    }

    @Test("in source form it is EVAL with the whole script and the same arguments")
    func source() {
        #expect(Self.release(as: .source) == Self.command("EVAL", LockScripts.release.source, "1", "k", Self.digits))
        #expect(
            Self.batch(.raise(token: Self.token, fence: 77), as: .source)
                == Self.command(
                    "EVAL", LockScripts.raise.source, "2", "orders/42", "redlock.fence:orders/42", Self.digits, "77", "600000"))
        #expect(
            Self.batch(.acquire(token: Self.token, ttl: .seconds(1), fencing: false), as: .source)
                == Self.command("SET", "orders/42", Self.digits, "NX", "PX", "1000"))
    }

    @Test("a holder's name follows the token, in every command and both forms", arguments: [CommandBatch.ScriptForm.digest, .source])
    func named(form: CommandBatch.ScriptForm) {
        let name = String(repeating: "ü", count: 64)
        let value = "\(Self.digits) \(name)"
        let (command, pick) = form == .digest ? ("EVALSHA", \LockScript.digest) : ("EVAL", \.source)
        var batch = CommandBatch(allocator: ByteBufferAllocator(), holder: name)
        for request in [
            NodeRequest.acquire(token: Self.token, ttl: .seconds(1), fencing: false),
            .acquire(token: Self.token, ttl: .seconds(1), fencing: true), .raise(token: Self.token, fence: 7),
            .extend(token: Self.token, ttl: .seconds(1)),
        ] {
            batch.append(request, key: LockKey("k"), fences: Self.fences, hint: .min, as: form, to: Self.all, Self.ticket)
        }
        batch.append(releaseOf: Self.token, key: LockKey("k"), as: form, to: Self.all, Self.ticket)
        func call(_ script: LockScript, _ arguments: String...) -> String {
            ([command, script[keyPath: pick]] + arguments).reduce("*\(arguments.count + 2)\r\n") { $0 + "$\($1.utf8.count)\r\n\($1)\r\n" }
        }
        #expect(
            String(buffer: batch.buffer) == Self.command("SET", "k", value, "NX", "PX", "1000")
                + call(LockScripts.acquire, "2", "k", "redlock.fence:k", value, "1000", "\(Int64.min)", Self.floor)
                + call(LockScripts.raise, "2", "k", "redlock.fence:k", value, "7", "600000")
                + call(LockScripts.extend, "1", "k", value, "1000")
                + call(LockScripts.release, "1", "k", value))
    }

    @Test(
        "an enqueue request has its member, its time, the token it replaces, and the arguments for a later handover",
        arguments: [nil, "größe"])
    func places(holder: String?) {
        let suffix = holder.map { " \($0)" } ?? ""
        let old = "00000000000000010000000000000002"
        let member = "00000000000000070000000000000009"
        var batch = CommandBatch(allocator: ByteBufferAllocator(), holder: holder)
        var place = QueuePosition(inbox: 7, lease: 9, since: 1_763_700_000_123)
        batch.append(
            .enqueue(token: Self.token, ttl: .seconds(1), insteadOf: nil, fencing: false), key: LockKey("k"), fences: Self.fences, hint: 5,
            at: place, to: Self.all, Self.ticket)
        place.listens = true
        batch.append(
            .enqueue(token: Self.token, ttl: .seconds(1), insteadOf: LockToken(high: 1, low: 2), fencing: true), key: LockKey("k"),
            fences: Self.fences, hint: 5, at: place, to: Self.all, Self.ticket)
        batch.append(releaseOf: Self.token, queuedAs: place.member, key: LockKey("k"), to: Self.all, Self.ticket)
        let value = Self.digits + suffix
        #expect(
            String(buffer: batch.buffer)
                == Self.command(
                    "EVALSHA", LockScripts.enqueue.digest, "1", "k", value, "1000", member + suffix, "1763700000123", "", "0", "0",
                    "1000000", "600000", Self.floor)
                + Self.command(
                    "EVALSHA", LockScripts.enqueue.digest, "1", "k", value, "1000", member + suffix, "1763700000123", old + suffix, "5",
                    "5", "1000000", "600000", Self.floor)
                + Self.command("EVALSHA", LockScripts.release.digest, "1", "k", value, member + suffix))
    }

    @Test(
        "keys of any characters and up to 64 KiB are written whole",
        arguments: [
            "größe", "🔒/🔑", "a b\r\nc", "\0", String(repeating: "k", count: LockKey.byteLimit), String(repeating: "é", count: 32 << 10),
        ])
    func keys(key: String) {
        let fence = "redlock.fence:\(key)"
        #expect(
            Self.batch(.acquire(token: Self.token, ttl: .seconds(1), fencing: false), .raise(token: Self.token, fence: 1), key: key)
                == Self.command("SET", key, Self.digits, "NX", "PX", "1000")
                + Self.command("EVALSHA", LockScripts.raise.digest, "2", key, fence, Self.digits, "1", "600000"))
    }

    @Test("the largest and the smallest numbers fit, in every command and both forms")
    func extremes() {
        let ttl = Nanoseconds(.max)
        let milliseconds = "\(Int64.max / 1_000_000)"
        for (form, name, pick) in [
            (CommandBatch.ScriptForm.digest, "EVALSHA", \LockScript.digest), (.source, "EVAL", \LockScript.source),
        ] {
            for hint in [Int64.min, .max] {
                #expect(
                    Self.batch(.acquire(token: Self.token, ttl: ttl, fencing: true), key: "k", hint: hint, as: form)
                        == Self.command(
                            name, LockScripts.acquire[keyPath: pick], "2", "k", "redlock.fence:k", Self.digits, milliseconds, "\(hint)",
                            Self.floor))
            }
            #expect(
                Self.batch(.extend(token: Self.token, ttl: ttl), key: "k", as: form)
                    == Self.command(name, LockScripts.extend[keyPath: pick], "1", "k", Self.digits, milliseconds))
            #expect(
                Self.batch(.raise(token: Self.token, fence: .max), key: "k", as: form)
                    == Self.command(
                        name, LockScripts.raise[keyPath: pick], "2", "k", "redlock.fence:k", Self.digits, "\(Int64.max)", "600000"))
        }
    }

    @Test func `each voter gets its tag in the lock, the counter and the floor`() throws {
        let voters = try #require(ClusterVoter.all(count: 3))
        var batch = CommandBatch(allocator: ByteBufferAllocator(), keyPrefix: voters[0].tag, hasVoters: true)
        batch.append(
            .acquire(token: Self.token, ttl: .seconds(1), fencing: true), key: LockKey("\(voters[0].tag)k"), fences: Self.fences, hint: 5,
            to: Self.all, Self.ticket)
        batch.address(to: voters[2])
        let keys = String(buffer: batch.buffer).split(separator: "\r\n").filter { $0.contains("{") }
        #expect(keys == ["{voter3-089}k", "redlock.fence:{voter3-089}k", "redlock.fence:{voter3-089}redlock.floor"])
    }

    // MARK: - Runs

    /// The nodes and the bytes of each run, as text.
    private func runs(_ batch: CommandBatch) -> [(NodeSet, String)] {
        batch.runs.map { ($0.nodes, batch.buffer.getString(at: $0.bytes.lowerBound, length: $0.bytes.count) ?? "?") }
    }

    private func append(_ key: String, to nodes: NodeSet, _ batch: inout CommandBatch) -> String {
        batch.append(
            .acquire(token: Self.token, ttl: .seconds(1), fencing: false), key: LockKey(key), fences: Self.fences, hint: 0, to: nodes,
            NodeTicket(.acquire, lease: UInt32(batch.tickets.count), round: 0))
        return Self.command("SET", key, Self.digits, "NX", "PX", "1000")
    }

    @Test("requests for the same nodes share a run, and one for others begins another")
    func runsMerge() {
        var batch = CommandBatch(allocator: ByteBufferAllocator())
        #expect(batch.isEmpty)
        let one = NodeSet([NodeID(1)])
        let texts = [(Self.all, "a"), (Self.all, "b"), (one, "c"), (one, "d"), (Self.all, "e")].map { append($0.1, to: $0.0, &batch) }
        let runs = runs(batch)
        #expect(runs.map(\.0) == [Self.all, one, Self.all])
        #expect(runs.map(\.1) == [texts[0] + texts[1], texts[2] + texts[3], texts[4]])
        #expect(batch.runs.map { batch.tickets[$0.tickets].map(\.lease) } == [[0, 1], [2, 3], [4]])
        #expect(!batch.isEmpty)
    }

    @Test("clearing a batch empties it, and does not change bytes that a connection still holds")
    func clear() {
        var batch = CommandBatch(allocator: ByteBufferAllocator())
        let first = append("first", to: Self.all, &batch)
        let held = batch.buffer
        batch.clear()
        #expect(batch.isEmpty && batch.buffer.readableBytes == 0)
        let second = append("other", to: Self.all, &batch)
        #expect(runs(batch).map(\.1) == [second])
        #expect(batch.runs.map { batch.tickets[$0.tickets].map(\.lease) } == [[0]])
        #expect(String(buffer: held) == first)
    }
}
