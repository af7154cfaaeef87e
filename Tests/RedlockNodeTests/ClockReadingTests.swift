import NIOCore
import NIOEmbedded
import NIOSSL
import RedlockCore
import Testing

@testable import RedlockNode

/// A grant counts only once the node has told its clock, because a clock that was set forward ends locks too early.
@Suite("Votes and the node's clock")
struct ClockReadingTests {
    /// The other end of a connection, answered by hand, at a time that the test sets.
    private final class Server: NodeTransport, NodeWire, NodeClientDelegate, @unchecked Sendable {
        let loop = EmbeddedEventLoop()
        var now = Instant(nanoseconds: 1_000_000_000)
        /// How far the server's clock is ahead of ours.
        var ahead = Nanoseconds.seconds(1_795_000_000)
        private var made: NodeClient?
        var client: NodeClient { get throws { try #require(made) } }
        private(set) var answers: [Vote?] = []
        private(set) var written = ""
        private var connection: NodeConnection?

        init(uptime: Int = 86_400) throws {
            let real = ClientEnvironment.real
            var options = NodeClientOptions()
            options.quarantine = .seconds(60)
            let client = try NodeClient(
                try NodeEndpoint("redis://127.0.0.1"), options: options, on: loop,
                in: ClientEnvironment(now: { self.now }, wallClock: real.wallClock, entropy: real.entropy, transport: self))
            made = client
            client.delegate = self
            client.start()
            loop.run()
            let info = "run_id:a\r\nmaster_replid:a\r\nuptime_in_seconds:\(uptime)\r\n"
            answer("+OK\r\n$\(info.utf8.count)\r\n\(info)\r\n-ERR This instance has cluster support disabled\r\n")
            answer(LockScripts.all.map { "$40\r\n\($0.digest)\r\n" }.joined() + "$-1\r\n")
            // It is asked at once.
            answer(time)
        }

        func connect(
            _ connection: NodeConnection, to endpoint: NodeEndpoint, tls: NIOSSLContext?, within timeout: Nanoseconds,
            on eventLoop: any EventLoop
        ) {
            self.connection = connection
            connection.accepted(over: self)
            connection.ready()
        }

        var isWritable: Bool { true }
        var certificateEnd: Int64? { nil }
        func write(_ bytes: ByteBuffer) { written += String(buffer: bytes) }
        func flush() {}
        func close() {}
        func abort() {}

        func node(_ id: NodeID, answered answers: [NodeAnswer]) { self.answers += answers.map(\.vote) }
        func nodeChanged(_ id: NodeID, isUp: Bool) {}

        func answer(_ bytes: String) { connection?.received(ByteBuffer(string: bytes)) }

        /// Answers the questions behind a batch that asks for locks.
        func tellTime(wasReplica: Bool = false) {
            let isDoubtful = written.contains("replication")
            written = ""
            answer(time)
            guard isDoubtful else { return }
            let info = "role:master\r\n" + (wasReplica ? "master_replid:b\r\nsecond_repl_offset:1\r\n" : "second_repl_offset:-1\r\n")
            answer("$\(info.utf8.count)\r\n\(info)\r\n")
        }

        /// The answer to TIME.
        var time: String {
            let microseconds = (ahead + (now - Instant(nanoseconds: 0))).count / 1_000
            let (seconds, rest) = ("\(microseconds / 1_000_000)", "\(microseconds % 1_000_000)")
            return "*2\r\n$\(seconds.utf8.count)\r\n\(seconds)\r\n$\(rest.utf8.count)\r\n\(rest)\r\n"
        }

        /// Answers only the first of the two questions.
        func refuseToTell() {
            written = ""
            answer(time + "-BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.\r\n")
        }

        func hangUp() { connection?.closed() }

        /// Writes one batch with these requests for a lock.
        func ask(_ requests: NodeRequest..., times: Int = 1) throws {
            written = ""
            var batch = CommandBatch(allocator: ByteBufferAllocator())
            for request in Array(repeating: requests, count: times).joined() {
                let kind: NodeTicket.Kind =
                    switch request {
                    case .extend: .extend
                    case .enqueue: .enqueue
                    default: .acquire
                    }
                batch.append(
                    request, key: LockKey("k"), fences: FencingParameters(quarantine: .seconds(60)), hint: 0,
                    at: QueuePosition(inbox: 1, lease: 0, since: 0), to: NodeSet([NodeID(0)]),
                    NodeTicket(kind, lease: 0, round: 1))
            }
            batch.end()
            try client.write(batch)
        }
    }

    private static let acquire = NodeRequest.acquire(token: LockToken(high: 1, low: 2), ttl: .seconds(30), fencing: false)
    private static let extend = NodeRequest.extend(token: LockToken(high: 1, low: 2), ttl: .seconds(30))

    @Test("every batch that asks for locks ends with one question for the time, and its grants wait for the answer")
    func held() throws {
        let server = try Server()
        try server.ask(Self.acquire, Self.acquire, Self.extend)
        #expect(server.written.components(of: "TIME") == 1)
        #expect(server.written.hasSuffix("*1\r\n$4\r\nTIME\r\n"))
        server.answer("+OK\r\n$-1\r\n:1\r\n")
        #expect(server.answers.isEmpty)
        server.tellTime()
        #expect(server.answers == [.granted(), .refused, .granted()])

        try server.ask(Self.extend)
        #expect(server.written.components(of: "TIME") == 0)
        server.answer(":1\r\n")
        #expect(server.answers.count == 4)
    }

    @Test("a large batch has several such questions, so that the client can go on with the first locks")
    func parts() throws {
        let server = try Server()
        try server.ask(Self.acquire, times: 300)
        #expect(server.written.components(of: "TIME") == 2)
        server.answer(String(repeating: "+OK\r\n", count: 256) + server.time + "+OK\r\n")
        #expect(server.answers.count == 256)
        server.answer(String(repeating: "+OK\r\n", count: 43))
        #expect(server.answers.count == 256)
        server.tellTime()
        #expect(server.answers == Array(repeating: .granted(), count: 300))
    }

    @Test("after many refusals the questions come only after a grant")
    func refused() throws {
        let server = try Server()
        try server.ask(Self.acquire, times: 8)
        server.answer(String(repeating: "$-1\r\n", count: 8))
        server.tellTime()
        try server.ask(Self.acquire)
        #expect(!server.written.contains("TIME"))
        server.answer("+OK\r\n")
        #expect(server.answers == Array(repeating: .refused, count: 8))
        #expect(server.written.contains("TIME") && server.written.contains("replication"))
        server.tellTime()
        #expect(server.answers.last == .granted())
        try server.ask(Self.acquire)
        #expect(server.written.contains("TIME"))
    }

    @Test("a node that answers a request for a place in line with an error is not asked for another for a second")
    func placeless() throws {
        let server = try Server()
        #expect(try server.client.allowsEnqueue(at: server.now))
        try server.ask(.enqueue(token: LockToken(high: 1, low: 2), ttl: .seconds(30), insteadOf: nil, fencing: false))
        server.answer("-NOPERM this user has no permissions to run the 'zadd' command\r\n")
        #expect(try !server.client.allowsEnqueue(at: server.now + .milliseconds(999)))
        #expect(try server.client.allowsEnqueue(at: server.now + .seconds(1)))
    }

    @Test("after a jump forward its grants do not count for as long as a lock can last; extensions do, because the key is still there")
    func jump() throws {
        let server = try Server()
        try server.ask(Self.acquire)
        server.answer("+OK\r\n")
        server.tellTime()
        #expect(try server.client.quarantineEnd(at: server.now) == nil)

        server.now = server.now + .seconds(5)
        server.ahead = server.ahead + .seconds(3600)
        try server.ask(Self.acquire, Self.extend)
        server.answer("+OK\r\n:1\r\n")
        server.tellTime()
        #expect(server.answers.dropFirst() == [.ignored, .granted()])
        #expect(try server.client.fault?.detail.contains("its clock was set forward") == true)
        #expect(try server.client.quarantineEnd(at: server.now + .seconds(59)) != nil)
        #expect(try server.client.quarantineEnd(at: server.now + .seconds(62)) == nil)
    }

    @Test("after a small step its grants are delayed by the step, for as long as a lock can last")
    func smallStep() throws {
        let server = try Server()
        #expect(try server.client.grantDelay(at: server.now) == .zero)
        server.ahead = server.ahead + .milliseconds(300)
        try server.ask(Self.acquire)
        server.answer("+OK\r\n")
        server.tellTime()
        #expect(server.answers == [.granted()])
        #expect(try server.client.grantDelay(at: server.now + .seconds(60)) == .milliseconds(300))
        #expect(try server.client.grantDelay(at: server.now + .seconds(61)) == .zero)
    }

    @Test("a server that may have been a replica since its last answer is asked first; if it was, it does not vote on this connection")
    func demoted() throws {
        let server = try Server()
        server.now = server.now + .seconds(1)
        try server.ask(Self.acquire)
        server.answer("+OK\r\n")
        server.tellTime(wasReplica: true)
        #expect(server.answers.isEmpty)
        server.hangUp()
        #expect(server.answers == [.unknown])
    }

    @Test("a grant that took long is asked about again, because the server may have been a replica before the request arrived")
    func demotedOnTheWay() throws {
        let server = try Server()
        try server.ask(Self.acquire)
        #expect(!server.written.contains("replication"))
        server.now = server.now + .milliseconds(11)
        server.answer("+OK\r\n")
        server.tellTime()
        #expect(server.answers.isEmpty && server.written.contains("replication"))
        server.tellTime(wasReplica: true)
        server.hangUp()
        #expect(server.answers == [.unknown])
    }

    @Test("an error in place of an answer does not show that the server was no replica in between")
    func notTold() throws {
        let server = try Server()
        for _ in 0..<2 {
            server.now = server.now + .seconds(1)
            try server.ask(Self.acquire)
            #expect(server.written.contains("replication"))
            server.answer("+OK\r\n")
            server.refuseToTell()
        }
        #expect(server.answers == [.ignored, .ignored])
        #expect(try server.client.lastLockError?.detail.contains("BUSY") == true)
    }

    @Test("an answer that comes after the quarantine does not count if it was asked for before")
    func slowAnswer() throws {
        let server = try Server(uptime: 0)
        try server.ask(Self.extend, Self.acquire)
        server.now = server.now + .seconds(63)
        try server.ask(Self.extend, Self.acquire)
        server.answer(":1\r\n+OK\r\n" + server.time)
        #expect(server.answers == [.ignored, .ignored])
        server.answer(":1\r\n+OK\r\n")
        server.tellTime()
        #expect(server.answers.dropFirst(2) == [.granted(), .granted()])
    }

    @Test("answers to extensions do not show that the server was no replica in between")
    func demotedBetweenExtensions() throws {
        let server = try Server()
        for _ in 0..<3 {
            server.now = server.now + .milliseconds(9)
            try server.ask(Self.extend)
            server.answer(":1\r\n")
        }
        try server.ask(Self.acquire)
        #expect(server.written.contains("replication"))
        server.answer("+OK\r\n")
        server.tellTime()
        #expect(server.answers.last == .granted() && server.answers.count == 4)
    }

    @Test("a client that has waited for a server whose clock went back tells the others with its first lock, because it may end soon")
    func vouches() throws {
        let server = try Server(uptime: -3_600)
        server.now = server.now + .seconds(63)
        try server.ask(Self.acquire)
        server.answer("+OK\r\n")
        server.tellTime()
        #expect(server.answers == [.granted()] && server.written.contains("redlock.admitted"))
    }

    @Test("a jump back makes keys last longer, which harms no holder")
    func back() throws {
        let server = try Server()
        for ahead in [Nanoseconds.seconds(5_000), .seconds(1_000)] {
            server.ahead = ahead
            try server.ask(Self.acquire)
            server.answer("+OK\r\n")
            server.tellTime()
        }
        #expect(server.answers == [.granted(), .granted()])
    }

    @Test("a connection that ends before the clock was told makes the grant unknown; a user who may not ask for the time is still served")
    func withoutAnswer() throws {
        let server = try Server()
        try server.ask(Self.acquire)
        server.answer("+OK\r\n-NOPERM this user has no permissions to run the 'time' command\r\n")
        #expect(server.answers == [.granted()])
        try server.ask(Self.acquire)
        server.answer("+OK\r\n")
        server.hangUp()
        #expect(server.answers == [.granted(), .unknown])
    }

    @Test("nobody knows what became of a request that was not answered when the connection ended")
    func unanswered() throws {
        let server = try Server()
        try server.ask(Self.acquire)
        server.hangUp()
        #expect(server.answers == [.unknown])
    }

    @Test("what waits for the clock goes on after a reading that was asked for later, and never if the connection ends")
    func afterReading() throws {
        let server = try Server()
        try server.ask(Self.acquire)
        server.now = server.now + .milliseconds(1)
        var done: [Int] = []
        try server.client.verify { done.append(1) }
        server.answer("+OK\r\n")
        server.tellTime()
        #expect(done.isEmpty)
        server.tellTime()
        #expect(done == [1])
        try server.client.verify { done.append(2) }
        server.hangUp()
        #expect(done == [1])
    }

    @Test("a node votes when its quarantine is over, and nothing is said against it any more, also if nobody asked it since")
    func idle() throws {
        let server = try Server(uptime: 0)
        #expect(try !server.client.givesVotes && server.client.fault?.kind == .quarantined)
        try server.ask(Self.acquire)
        server.answer("+OK\r\n")
        server.tellTime()
        #expect(server.answers == [.ignored])
        server.now = server.now + .seconds(63)
        #expect(try server.client.givesVotes && server.client.fault == nil)
    }

    @Test("the proof in a message counts if the clock agrees with what is known, and the server has the same data")
    func proof() throws {
        let server = try Server()
        func isConfirmed(setBy step: Nanoseconds = .zero, replicationID: String = "a") throws -> Bool {
            let time = server.ahead + (server.now - Instant(nanoseconds: 0)) + step
            return try server.client.confirms(Handover.Proof(time: time, replicationID: replicationID))
        }
        #expect(try isConfirmed() && isConfirmed(setBy: .milliseconds(-200)))
        #expect(try !isConfirmed(setBy: .seconds(1)) && !isConfirmed(setBy: .seconds(-1)))
        #expect(try !isConfirmed(replicationID: "b") && !server.client.confirms(nil))
    }

    @Test("a clock that is set in many small steps is noticed as well")
    func manySteps() {
        var watch = ClockStepDetector(drift: DriftBound())
        var steps = 0
        for count in 0..<100 {
            let now = Instant(nanoseconds: 0) + .milliseconds(Int64(count) * 10)
            if watch.observe(.seconds(100) + .milliseconds(Int64(count) * 20), askedAt: now, answeredAt: now + .milliseconds(1)) != nil {
                steps += 1
            }
        }
        // Each reading gains 10 ms, of which slewing explains almost 1. So every sixth is beyond the tolerance.
        #expect(steps == 16)
    }
}

extension String {
    fileprivate func components(of word: String) -> Int { ranges(of: word).count }
}
