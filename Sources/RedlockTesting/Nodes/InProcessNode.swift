import NIOCore
import NIOPosix
import Redlock
import RedlockCore
import RedlockNodeModel
import VirtualTime

/// One node of a `TestFleet`: a simulated Redis server and its connections.
///
/// All mutable state except `url` is confined to the node's event loop.
final class InProcessNode: @unchecked Sendable {
    /// The uptime with which a node starts: 30 days, so that no client quarantines it.
    private static let initialUptime = Nanoseconds.seconds(30 * 24 * 3600)
    /// The readings to which a test may set a clock, in seconds since 1970: the years 1971 to 2099. They leave room for a
    /// node's uptime before, and for all of virtual time after.
    static let clockRange: Range<Double> = 31_536_000..<4_102_444_800

    private(set) var url: String
    let eventLoop: any EventLoop
    /// Reads the true wall-clock time.
    private let trueTime: @Sendable () -> Instant
    /// How far the node's clock is ahead of the true time.
    private var clockSkew = Nanoseconds.zero
    /// The listening socket. Nil in virtual time, where there are no sockets.
    private var listener: (any Channel)?
    private var port = 0
    var server: NodeServer
    /// The server that has handed its role over in the latest planned failover, and still answers its old connections.
    private var formerPrimary: NodeServer?
    /// The open connections, oldest first, so that every run visits them in the same order.
    private var connections: [ServerConnection] = []
    private var prefixes = KeyPrefixes()
    /// The locks that `TestFleet.take` has assigned to a fictitious client. They are remembered so that the node
    /// can also store them under the key prefix of a client that connects later.
    private var takenByTest: [LockKey: (holder: LockToken, until: Instant)] = [:]
    private(set) var isUp = true
    var isFrozen = false
    /// How long each reply is held back.
    var delay = TimeAmount.zero
    /// The number of commands that the node has executed.
    private(set) var commands = 0

    init(number: Int, url: String = "", on eventLoop: any EventLoop, clock: @escaping @Sendable () -> Instant) {
        self.url = url
        self.eventLoop = eventLoop
        trueTime = clock
        server = NodeServer(SimulatedNode(startedAt: clock() - Self.initialUptime), number: number)
        server.admitsFirstTerm = true
    }

    /// Reads the node's clock, which is a wall clock as in Redis.
    private func clock() -> Instant { trueTime() + clockSkew }

    /// Steps the node's clock. Returns false, and does nothing, if that would take it out of `clockRange`.
    func stepClock(by step: Nanoseconds) -> Bool {
        let seconds = (Double(clock().nanoseconds) + Double(step.count)) / 1e9
        guard Self.clockRange.contains(seconds) else { return false }
        // The model only hides expired keys. Redis has deleted them, so a backward step does not bring them back.
        let node = server.node
        server.node.keys = node.keys.filter { node.entry($0.key, at: clock()) != nil }
        clockSkew = clockSkew + step
        return true
    }

    /// Listens on a port of 127.0.0.1. The first call picks a free port, and restarts reuse it.
    func listen() async throws {
        let listener = try await ServerBootstrap(group: eventLoop)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try channel.pipeline.syncOperations.addHandler(ServerSocketHandler(to: self)) }
            }
            .bind(host: "127.0.0.1", port: port).get()
        if port == 0 {
            port = listener.localAddress?.port ?? 0
            url = "redis://127.0.0.1:\(port)"
            HarnessBoundary.allow(inProcessPort: port)
        }
        await run { $0.listener = listener }
    }

    /// Runs `body` on the node's event loop, and returns its result.
    func run<Value: Sendable>(_ body: @escaping @Sendable (InProcessNode) -> Value) async -> Value {
        await withCheckedContinuation { continuation in eventLoop.execute { continuation.resume(returning: body(self)) } }
    }

    private func apply(_ command: NodeCommand) { _ = server.node.apply(command, at: clock()) }

    /// Whether the node stores the lock's key, under any known key prefix.
    func storesLock(_ resource: String) -> Bool {
        prefixes.keys(of: resource).contains { server.node.entry(.lock($0), at: clock()) != nil }
    }

    /// Stores the lock for `holder` under every known key prefix, replacing any current holder.
    func take(_ resource: String, for holder: LockToken, milliseconds: Int64) {
        takenByTest[LockKey(resource)] = (holder, clock() + .milliseconds(milliseconds))
        for key in prefixes.keys(of: resource) { apply(.set(.lock(key), .token(holder), ttl: milliseconds)) }
    }

    /// Force-releases the lock under every known key prefix.
    func free(_ resource: String) {
        takenByTest[LockKey(resource)] = nil
        for key in prefixes.keys(of: resource) { free(key) }
    }

    func wipe() {
        takenByTest = [:]
        server.admitsFirstTerm = false
        server.node.deleteKeys { !$0.isIntactMarker }
    }

    /// Changes the model of the server directly.
    func alter(_ change: (inout NodeServer, Instant) -> Void) { change(&server, clock()) }

    /// Works out a client's key prefix from the commands that it sends. If the prefix is new to this node, the
    /// locks that `TestFleet.take` has assigned are stored under it, too.
    private func learnPrefix(from command: [[UInt8]], of connection: ServerConnection) {
        guard let hash = connection.prefixHash else {
            connection.prefixHash = KeyPrefixes.hash(announcedBy: command)
            return
        }
        guard let prefix = prefixes.learn(hash: hash, from: command) else { return }
        for (key, lock) in takenByTest {
            let milliseconds = (lock.until - clock()).wholeMilliseconds
            if milliseconds > 0 { apply(.set(.lock(LockKey(prefix + key.name)), .token(lock.holder), ttl: milliseconds)) }
        }
    }

    /// Executes one command, publishes any handovers that it causes, and returns the encoded reply.
    func reply(to command: [[UInt8]], from connection: ServerConnection) -> [UInt8] {
        eventLoop.assertInEventLoop()
        commands += 1
        if connection.leadsToFormerPrimary, let reply = formerPrimary?.reply(to: command, at: clock()) { return reply }
        learnPrefix(from: command, of: connection)
        if let channel = NodeServer.inbox(subscribedBy: command) {
            connection.handoverChannel = channel
            server.node.inboxes.insert(channel)
        }
        defer { publishHandovers() }
        return server.reply(to: command, at: clock())
    }

    /// Releases the key for all of its holders, which hands it over to the head of its wait queue or deletes it.
    private func free(_ key: LockKey) {
        let entry = server.node.entry(.lock(key), at: clock())
        // A release passes over a cooldown, so the key first goes back to its last holder.
        if case .cooldown(let lastHolder, _)? = entry?.value { apply(.set(.lock(key), .token(lastHolder), ttl: nil)) }
        let isShared = entry?.value == .shared
        for holder in server.node.holders(of: key, at: clock()) {
            apply(isShared ? .releaseShared(key, token: holder, member: nil) : .release(key, token: holder, member: nil))
        }
        publishHandovers()
    }

    /// The locks whose wait queues are not empty.
    var waitedFor: [LockKey] { server.node.waitedFor(at: clock()) }

    /// Sends the node's pending handover messages to the connections that have subscribed to them.
    private func publishHandovers() {
        for message in server.takeMessages() {
            for subscriber in connections where subscriber.handoverChannel == message.inbox { subscriber.send(message.bytes) }
        }
    }

    func opened(_ connection: ServerConnection) {
        eventLoop.assertInEventLoop()
        connections.append(connection)
    }

    func closed(_ connection: ServerConnection) {
        eventLoop.assertInEventLoop()
        connections.removeAll { $0 === connection }
        server.node.inboxes = Set(connections.compactMap(\.handoverChannel))
    }

    func resume() {
        eventLoop.assertInEventLoop()
        isFrozen = false
        for connection in connections { connection.executePendingCommands() }
    }

    func kill() {
        eventLoop.assertInEventLoop()
        listener?.close(promise: nil)
        isUp = false
        isFrozen = false
        closeConnections()
        takenByTest = [:]
    }

    func closeConnections() {
        for connection in connections { connection.close() }
        connections = []
    }

    /// Restarts a killed node without its keys. Does nothing if the node is up.
    func restart() async throws {
        guard await run({ !$0.isUp }) else { return }
        if listener != nil { try await listen() }
        await run { node in
            node.isUp = true
            node.server.node.restart(at: node.clock(), with: nil)
        }
    }

    /// Replaces the server, whether it is up or killed, by a promoted replica that has copied no locks.
    func failOver() async throws {
        if await run({ !$0.isUp && $0.listener != nil }) { try await listen() }
        await run { node in
            node.closeConnections()
            node.takenByTest = [:]
            node.isUp = true
            node.isFrozen = false
            // The term markers are old enough to have been copied. They show clients that this is not the node's first use.
            var copy = SimulatedNode(startedAt: node.clock())
            copy.keys = node.server.node.keys.filter { key, _ in
                if case .lock(let key) = key { key.name.hasPrefix("\(LockKey.admittedName):") } else { false }
            }
            node.server.node.restart(at: node.clock(), with: nil)
            node.server.promote(with: copy)
        }
    }

    /// Replaces the server by a promoted replica that has all of its data, and lets the former one follow that.
    func handOver() {
        for connection in connections {
            // Like a real primary, the former one announces no more handovers. The one before it is gone.
            if connection.leadsToFormerPrimary || connection.handoverChannel != nil { connection.close() }
            connection.handoverChannel = nil
            connection.leadsToFormerPrimary = true
        }
        var former = server
        server.node.restart(at: clock(), with: nil)
        server.promote(with: former.node, at: former.position)
        former.follow(server)
        formerPrimary = former
    }

    /// Kills the node asynchronously. May be called from any thread.
    func stop() { eventLoop.execute { self.kill() } }
}
