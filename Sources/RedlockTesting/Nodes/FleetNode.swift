import NIOCore
import NIOPosix
import RedlockCore
import RedlockNodeModel
import VirtualTime

/// One node of a `TestFleet`: a simulated node and its connections. Everything but `url` belongs to its event loop.
final class FleetNode: @unchecked Sendable {
    private(set) var url: String
    let eventLoop: any EventLoop
    /// The node's clock: as Redis, wall time.
    private let clock: @Sendable () -> Instant
    /// Where clients connect. Nil in virtual time, where there are no sockets.
    private var listener: (any Channel)?
    private var port = 0
    var server: NodeServer
    /// In the order in which they were opened, so that every run is the same.
    private var connections: [FleetConnection] = []
    private var prefixes = KeyPrefixes()
    /// The locks that the test has taken, for clients whose prefix is not known yet.
    private var taken: [LockKey: (holder: LockToken, until: Instant)] = [:]
    private(set) var isUp = true
    var isPaused = false
    var delay = TimeAmount.zero
    /// How many commands it has executed.
    private(set) var commands = 0

    init(number: Int, url: String = "", on eventLoop: any EventLoop, clock: @escaping @Sendable () -> Instant) {
        (self.url, self.eventLoop, self.clock) = (url, eventLoop, clock)
        // Up for long, so that its votes count.
        server = NodeServer(SimulatedNode(startedAt: clock() - .seconds(30 * 24 * 3600)), number: number)
    }

    /// Lets clients connect at a port of 127.0.0.1, which stays the same.
    func listen() async throws {
        let listener = try await ServerBootstrap(group: eventLoop)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .childChannelOption(.socketOption(.tcp_nodelay), value: 1)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try channel.pipeline.syncOperations.addHandler(FleetSocket(to: self)) }
            }
            .bind(host: "127.0.0.1", port: port).get()
        if port == 0 {
            port = listener.localAddress?.port ?? 0
            url = "redis://127.0.0.1:\(port)"
        }
        await run { $0.listener = listener }
    }

    /// Runs `body` where the node lives.
    func run<Value: Sendable>(_ body: @escaping @Sendable (FleetNode) -> Value) async -> Value {
        await withCheckedContinuation { continuation in eventLoop.execute { continuation.resume(returning: body(self)) } }
    }

    private func apply(_ command: NodeCommand) { _ = server.node.apply(command, at: clock()) }

    func has(_ resource: String) -> Bool { prefixes.keys(of: resource).contains { server.node.entry(.lock($0), at: clock()) != nil } }

    /// Stores the lock for `holder`, whoever has it now.
    func take(_ resource: String, for holder: LockToken, milliseconds: Int64) {
        taken[LockKey(resource)] = (holder, clock() + .milliseconds(milliseconds))
        for key in prefixes.keys(of: resource) { apply(.set(.lock(key), .token(holder), ttl: milliseconds)) }
    }

    func free(_ resource: String) {
        taken[LockKey(resource)] = nil
        for key in prefixes.keys(of: resource) { free(key) }
    }

    func wipe() {
        taken = [:]
        apply(.flush)
    }

    /// Stores the locks that the test has taken under the client's prefix, too, when that is new.
    private func learnPrefix(from command: [[UInt8]], of connection: FleetConnection) {
        guard let hash = connection.prefixHash else {
            connection.prefixHash = KeyPrefixes.hash(announcedBy: command)
            return
        }
        guard let prefix = prefixes.learn(hash: hash, from: command) else { return }
        for (key, lock) in taken {
            let milliseconds = (lock.until - clock()).wholeMilliseconds
            if milliseconds > 0 { apply(.set(.lock(LockKey(prefix + key.name)), .token(lock.holder), ttl: milliseconds)) }
        }
    }

    func reply(to command: [[UInt8]], from connection: FleetConnection) -> [UInt8] {
        commands += 1
        learnPrefix(from: command, of: connection)
        if let inbox = NodeServer.inbox(subscribedBy: command) {
            connection.inbox = inbox
            server.node.inboxes.insert(inbox)
        }
        defer { deliver() }
        return server.reply(to: command, at: clock())
    }

    /// Gives the lock to the clients that wait longest for it, or deletes it.
    private func free(_ key: LockKey) {
        let isShared = server.node.entry(.lock(key), at: clock())?.value == .shared
        for holder in server.node.holders(of: key, at: clock()) {
            apply(isShared ? .releaseShared(key, token: holder, member: nil) : .release(key, token: holder, member: nil))
        }
        deliver()
    }

    /// The locks for which clients stand in line.
    var waitedFor: [LockKey] { server.node.waitedFor(at: clock()) }

    /// Tells those who wait that they have a lock.
    private func deliver() {
        for message in server.takeMessages() {
            for listener in connections where listener.inbox == message.inbox { listener.send(message.bytes) }
        }
    }

    func opened(_ connection: FleetConnection) { connections.append(connection) }

    func closed(_ connection: FleetConnection) {
        connections.removeAll { $0 === connection }
        server.node.inboxes = Set(connections.compactMap(\.inbox))
    }

    func resume() {
        isPaused = false
        for connection in connections { connection.answer() }
    }

    func kill() {
        listener?.close(promise: nil)
        (isUp, isPaused) = (false, false)
        for connection in connections { connection.close() }
        connections = []
        taken = [:]
    }

    func restart() async throws {
        guard await run({ !$0.isUp }) else { return }
        if listener != nil { try await listen() }
        await run { node in
            node.isUp = true
            node.server.node.restart(at: node.clock(), with: nil)
        }
    }

    /// May be called from anywhere.
    func stop() { eventLoop.execute { self.kill() } }
}
