import NIOCore
import NIOEmbedded
import NIOSSL
import RedlockCore
import TestSupport
import Testing

@testable import RedlockNode

/// Connect timeouts, reconnect backoff and stall detection, with a slow node or a starved process. All in virtual time.
@Suite("Timeouts and reconnecting", .takesTurns)
struct ImpatienceTests {
    /// A node that answers only when the test says so, and can stop accepting connections.
    private final class SlowNode: NodeTransport, @unchecked Sendable {
        final class Wire: NodeWire {
            let connection: NodeConnection
            let node: SlowNode
            let isWritable = true
            let certificateEnd: Int64? = nil

            init(_ connection: NodeConnection, _ node: SlowNode) {
                self.connection = connection
                self.node = node
            }

            func write(_ bytes: ByteBuffer) {}
            func flush() {}
            func abort() { close() }
            func close() {
                let connection = NIOLoopBound(connection, eventLoop: node.loop)
                node.loop.execute { [node] in node.end(connection.value) }
            }
        }

        let loop = EmbeddedEventLoop()
        var now = Instant(nanoseconds: 1_000_000_000_000)
        var accepts = true
        private var owner: CommandClient?
        /// Every connection that the client has attempted, in order.
        private(set) var connections: [NodeConnection] = []
        /// The accepted connections that neither side has closed.
        private(set) var open: [NodeConnection] = []

        func connect(
            _ connection: NodeConnection, to endpoint: NodeEndpoint, tls: NIOSSLContext?, within timeout: Nanoseconds,
            on eventLoop: any EventLoop
        ) {
            connections.append(connection)
            guard accepts else { return }
            open.append(connection)
            connection.accepted(over: Wire(connection, self))
            connection.ready()
        }

        /// The index of the last connection that got a reply.
        var answered = -1

        func client(
            reconnect: RetrySchedule = RetrySchedule(base: .milliseconds(1), cap: .milliseconds(1)),
            connectTimeout: Nanoseconds = NodeClientOptions().connectTimeout
        ) throws -> NodeLink {
            let real = ClientEnvironment.real
            var options = NodeClientOptions()
            options.reconnect = reconnect
            options.connectTimeout = connectTimeout
            let client = try CommandClient(
                inspecting: try NodeEndpoint("redis://127.0.0.1"), options: options, on: loop,
                in: ClientEnvironment(now: { self.now }, wallClock: real.wallClock, entropy: real.entropy, transport: self))
            owner = client
            client.link.start()
            loop.run()
            return client.link
        }

        /// Advances virtual time by `span`, in steps of 5 ms.
        ///
        /// - Parameter lateness: how late this process runs, in each eighth of a second.
        func advance(_ span: Nanoseconds, late lateness: Nanoseconds = .zero) {
            for step in 0..<span.count / 5_000_000 {
                now = now + .milliseconds(5) + (step % 25 == 24 ? lateness : .zero)
                loop.advanceTime(by: .milliseconds(5))
            }
        }

        func end(_ connection: NodeConnection) {
            open.removeAll { $0 === connection }
            connection.closed()
        }

        func answer(on connection: Int) { connections[connection].received(ByteBuffer(string: "+OK\r\n")) }
    }

    @Test("a node that accepts connections, but does not answer, gets more time after each failure")
    func growing() throws {
        let node = SlowNode()
        let client = try node.client()
        node.advance(.seconds(60))
        // After one and two seconds, and then about every four.
        #expect((15...20).contains(node.connections.count), "\(node.connections.count) connections in a minute")
        client.close()
        node.loop.run()
    }

    @Test("a node that accepts no connection is tried every second, so that it is found soon when it is back")
    func unreachable() throws {
        let node = SlowNode()
        node.accepts = false
        let client = try node.client()
        node.advance(.seconds(60))
        #expect((55...61).contains(node.connections.count), "\(node.connections.count) connections in a minute")
        node.accepts = true
        node.advance(.milliseconds(1_100))
        node.answer(on: node.connections.count - 1)
        #expect(client.isUp)
        client.close()
        node.loop.run()
    }

    @Test("a silent node is blamed exactly at the connect timeout")
    func silent() throws {
        let node = SlowNode()
        let client = try node.client(connectTimeout: .seconds(2))
        node.advance(.milliseconds(1_875))
        #expect(client.fault?.detail.contains("did not finish") != true)
        node.advance(.milliseconds(125))
        #expect(
            client.fault == NodeFault(.notConnected, "did not finish connecting within 2 s; it accepts connections and does not respond"))
        client.close()
        node.loop.run()
    }

    @Test("a process that runs late gives the node more time, and reports that the machine is too busy")
    func late() throws {
        let node = SlowNode()
        let client = try node.client()
        // Four seconds on the clock, in which its timers ran seven times.
        node.advance(.milliseconds(875), late: .milliseconds(450))
        #expect(node.connections.count == 1)
        #expect(client.fault?.kind == .tooBusy)
        #expect(client.access.lateness.recentLateness(at: node.now) >= .milliseconds(400))
        node.answer(on: 0)
        #expect(client.isUp)
        client.close()
        node.loop.run()
    }

    @Test("one late timer does not explain why a node does not answer")
    func lateOnce() throws {
        let node = SlowNode()
        let client = try node.client()
        node.advance(.milliseconds(125), late: .milliseconds(450))
        node.advance(.milliseconds(500))
        #expect(client.fault?.kind == .notConnected)
        client.close()
        node.loop.run()
    }

    @Test("if each connection is closed at once, the reconnect backoff grows")
    func closedAtOnce() throws {
        let node = SlowNode()
        let client = try node.client(reconnect: RetrySchedule(base: .milliseconds(20), cap: .seconds(1)))
        for _ in 0..<6_000 {
            if !client.isUp, let last = node.connections.indices.last, last != node.answered {
                node.answer(on: last)
                node.answered = last
                node.connections[last].closed()
            }
            node.advance(.milliseconds(5))
        }
        #expect((30...70).contains(node.connections.count), "\(node.connections.count) connections in 30 s")
        client.close()
        node.loop.run()
    }

    @Test("a connection that has lasted resets the reconnect backoff")
    func lasting() throws {
        let node = SlowNode()
        let client = try node.client(reconnect: RetrySchedule(base: .milliseconds(20), cap: .seconds(1)))
        for _ in 0..<20 {
            for connection in node.open { node.end(connection) }
            node.advance(.milliseconds(1_005))
        }
        node.answer(on: node.connections.count - 1)
        node.advance(.seconds(1))
        #expect(client.isUp)
        let before = node.connections.count
        for connection in node.open { node.end(connection) }
        node.advance(.milliseconds(25))
        #expect(node.connections.count == before + 1)
        client.close()
        node.loop.run()
    }

    @Test("in any order of events, a client has one connection at most, or two while it replaces one", arguments: 0..<20 as Range<UInt64>)
    func anyOrder(seed: UInt64) throws {
        var random = Jitter(seed: seed)
        let node = SlowNode()
        let client = try node.client()
        var mostOpen = 0
        for _ in 0..<500 {
            let connection = node.open.randomElement(using: &random)
            switch Int.random(in: 0..<8, using: &random) {
            case 0: if let connection { node.end(connection) }
            case 1...3: connection?.received(ByteBuffer(string: "+OK\r\n"))
            case 4: client.send(["PING"])
            case 5: client.openReplacement()
            default: node.advance(.milliseconds(Int64.random(in: 1...40, using: &random) * 5))
            }
            node.loop.run()
            mostOpen = max(mostOpen, node.open.count)
            #expect(!client.isUp || !node.open.isEmpty)
        }
        #expect(mostOpen == 2)
        client.close()
        node.loop.run()
        #expect(node.open.isEmpty && !client.isUp)
    }

    @Test("a stall check that runs late is postponed, and a needless replacement doubles a holder's timeout")
    func stallChecks() throws {
        let node = SlowNode()
        let client = try node.client()
        node.answer(on: 0)
        client.setStake(.lease, at: node.now)
        func ping() { client.send(["PING"]) }
        ping()
        #expect(client.checkAt == node.now + .milliseconds(125))
        node.now = node.now + .milliseconds(500)
        client.check(at: node.now)
        #expect(node.connections.count == 1, "this process ran 375 ms late, and the node perhaps too")
        node.now = node.now + .milliseconds(125)
        client.check(at: node.now)
        #expect(node.connections.count == 2, "it ran in time, and there is still no answer")
        node.answer(on: 0)
        node.advance(.seconds(1))
        ping()
        #expect(client.checkAt == node.now + .milliseconds(250))
        node.answer(on: 0)
        // The doubling decays after ten seconds without a stall.
        node.advance(.seconds(10))
        ping()
        #expect(client.checkAt == node.now + .milliseconds(125))
        client.close()
        node.loop.run()
    }

    @Test func `two timers that are late for the same standstill do not excuse the silence after it`() throws {
        let node = SlowNode()
        let client = try node.client()
        node.answer(on: 0)
        client.setStake(.lease, at: node.now)
        client.send(["PING"])
        let commandTimeout = node.now + .seconds(1)
        node.advance(.milliseconds(125))
        client.check(at: node.now)
        try #require(node.connections.count == 2)

        node.now = node.now + .seconds(20)
        client.check(at: node.now)
        client.check(at: node.now, due: commandTimeout)
        #expect(client.silentSince == node.now)
        client.close()
        node.loop.run()
    }

    @Test(
        "without a lease, slow replies cause at most two connections in ten seconds",
        arguments: [Stake.call, .placeInQueue], [200, 1_000, 2_000, 4_500] as [Int64])
    func bounded(stake: Stake, delayMs: Int64) throws {
        let node = SlowNode()
        let client = try node.client()
        node.answer(on: 0)
        client.setStake(stake, at: node.now)
        for _ in 0..<10_000 / delayMs {
            client.send(["PING"])
            for _ in 0..<delayMs / 5 {
                node.advance(.milliseconds(5))
                client.check(at: node.now)
            }
            node.answer(on: 0)
        }
        let afterShortSilences = stake == .call ? 1 : 0
        #expect(node.connections.count - 1 == (delayMs > 1_500 ? 2 : afterShortSilences))
        client.close()
        node.loop.run()
    }

    @Test("a waiter's patience ends when more is at stake, and the silence counts from then", arguments: [Stake.call, .lease])
    func endOfPatience(stake: Stake) throws {
        let node = SlowNode()
        let client = try node.client()
        node.answer(on: 0)
        client.setStake(.placeInQueue, at: node.now)
        client.send(["PING"])
        #expect(client.checkAt == node.now + .milliseconds(1_625))
        node.advance(.seconds(1))
        client.setStake(stake, at: node.now)
        #expect(client.silentSince == node.now && client.checkAt == node.now + .milliseconds(125))
        client.close()
        node.loop.run()
    }

    @Test("a waiter does not start a slow handshake over until four connect timeouts have passed")
    func patientHandshake() throws {
        let node = SlowNode()
        let client = try node.client()
        client.setStake(.placeInQueue, at: node.now)
        node.advance(.milliseconds(3_900))
        #expect(node.connections.count == 1)
        node.advance(.milliseconds(200))
        #expect(node.connections.count == 2)
        client.close()
        node.loop.run()
    }

    @Test(arguments: [Stake.lease, .call, .placeInQueue], [false, true])
    func `however slow a node has been, a dead connection gets a rival every five seconds`(stake: Stake, accepts: Bool) throws {
        let node = SlowNode()
        let client = try node.client()
        node.answer(on: 0)
        client.setStake(stake, at: node.now)
        for _ in 0..<5 {
            client.send(["PING"])
            client.openReplacement()
            node.answer(on: 0)
        }
        node.accepts = accepts
        client.send(["PING"])
        // Like a coordinator's timer, this check is planned once, and knows nothing of the replacements that fail.
        node.advance(try #require(client.checkAt) - node.now)
        client.check(at: node.now)
        #expect(node.connections.count == 7)
        for _ in 0..<8 {
            let before = node.connections.count
            node.advance(accepts ? .seconds(5) : .milliseconds(1_100))
            #expect((1...3).contains(node.connections.count - before))
        }
        #expect(client.access.lateness.recentLateness(at: node.now) == .zero)
        client.close()
        node.loop.run()
    }
}
