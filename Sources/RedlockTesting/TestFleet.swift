import NIOCore
import NIOPosix
public import Redlock
import RedlockCore
import RedlockNode
import RedlockNodeModel
import VirtualTime

#if canImport(Darwin)
import Darwin
#elseif canImport(Musl)
import Musl
#else
import Glibc
#endif

/// A group of simulated Redis nodes inside the test's process, for testing services that use a `Redlock` client.
///
/// The nodes speak the Redis protocol, so a test uses the real client and needs no `redis-server`. In real time, they
/// listen on ports of 127.0.0.1. Each fleet has its own nodes, so tests can run in parallel.
///
/// In ``inVirtualTime(nodes:startingAt:skipsIdleTime:seed:waiting:_:)``, the test moves the clock:
///
/// ```swift
/// try await TestFleet.inVirtualTime { fleet in
///     let redlock = try Redlock(configuration: fleet.configuration)
///     let error = await #expect(throws: RedlockError.self) {
///         try await redlock.withLock("orders/42") {
///             await fleet.take("orders/42")  // another client has the lock now
///             await fleet.advance(by: .seconds(10))  // the client notices that, and cancels the body
///             #expect(Task.isCancelled)
///         }
///     }
///     #expect(error?.code == .lost)
/// }
/// ```
///
/// Nodes are numbered from 1. A call with any other number fails a test in virtual time. In real time, the call prints an error and kills all
/// nodes of the fleet, so that the test gets no more locks.
///
/// > Note: The nodes implement only the commands that locks need, and persist nothing.
public final class TestFleet: Sendable {
    private let nodes: [InProcessNode]
    /// When the fleet was created, for ``elapsed`` in real time.
    let createdAt = ContinuousClock.now
    /// The thread that runs the test in virtual time. Nil for a fleet in real time, whose nodes use sockets.
    let thread: VirtualThread?

    /// Starts a fleet of empty nodes. The nodes are not quarantined, so their votes count immediately.
    ///
    /// - Parameter count: the number of nodes: 5 by default, and 32 at most.
    /// - Throws: if no port can be opened.
    public init(nodes count: Int = 5) async throws {
        let numbers = 0..<min(max(count, 1), NodeSet.capacity)
        thread = VirtualThread.current
        if let thread {
            nodes = thread.addNodes(numbers)
        } else {
            nodes = numbers.map { number in
                InProcessNode(number: number, on: MultiThreadedEventLoopGroup.singleton.next()) { Instant(nanoseconds: System.wallClock()) }
            }
            for node in nodes { try await node.listen() }
        }
    }

    deinit { for node in nodes { node.stop() } }

    /// The URLs of the fleet's nodes, for building a client configuration of your own.
    public var urls: [String] { nodes.map(\.url) }

    /// A client configuration for the fleet's nodes, with long timeouts so that a busy machine does not fail the test.
    public var configuration: RedlockConfiguration {
        var configuration = RedlockConfiguration(nodes: urls)
        configuration.attemptTimeout = .seconds(5)
        configuration.connection.timeout = .seconds(10)
        configuration.connection.longestSilence = .seconds(30)
        return configuration
    }

    // MARK: Locks

    /// Assigns a lock to a fictitious other client on all nodes, even if a real client holds it.
    ///
    /// The current holder notices the loss at its next extension: within a third of its ttl, if its lease extends itself.
    ///
    /// - Parameters:
    ///   - resource: the name of the lock, as your code writes it. The name may also begin with the client's `keyPrefix`.
    ///   - duration: how long the other client keeps the lock, unless you call ``free(_:)``.
    public func take(_ resource: String, for duration: Duration = .seconds(60)) async {
        let ttl = max(Nanoseconds(duration).wholeMilliseconds, 1)
        let otherClient = LockToken(high: .random(in: .min ... .max), low: .random(in: .min ... .max))
        await onAllNodes { $0.take(resource, for: otherClient, milliseconds: ttl) }
    }

    /// Force-releases a lock on all nodes, even if a client holds it, or ends its cooldown. The longest-waiting client then
    /// gets the lock.
    public func free(_ resource: String) async {
        await onAllNodes { $0.free(resource) }
    }

    /// Returns how many of the fleet's nodes store the key of the lock `resource`, for any holder.
    public func nodes(holding resource: String) async -> Int {
        await onAllNodes { $0.storesLock(resource) }.count { $0 }
    }

    /// Returns how many nodes store the lock's key, without first delivering requests in flight as `nodes(holding:)` does.
    ///
    /// - Returns: the count, or nil if the caller is not on the thread of a test in virtual time.
    package func nodesRightNow(holding resource: String) -> Int? {
        guard let thread, thread.isOnVirtualThread else { return nil }
        return nodes.count { $0.storesLock(resource) }
    }

    // MARK: Faults

    // Nodes are numbered from 1, as in error messages and in `cluster.sh`.

    /// Kills a node, counted from 1. Its connections break, new ones are refused, and it loses its keys.
    public func kill(node number: Int) async { await on(number) { $0.kill() } }

    /// Restarts a killed node, counted from 1. As with a real node, clients quarantine it for a little longer than
    /// `maxTTL`: see "Restarts and failovers" in the manual.
    public func restart(node number: Int) async throws {
        guard let node = await node(number) else { throw noSuchNode(number) }
        await settle()
        try await node.restart()
        await settle()
    }

    /// Fails a node over, counted from 1: its connections break, and a promoted replica that lacks all locks takes its address.
    ///
    /// Set `failover` in the client's configuration, as for a managed Redis. The node then grants no locks for a little
    /// longer than `failover` + `maxTTL` + W, where W is a quarter of `maxTTL` and at most 5 s. If it is the only node, a
    /// holder keeps its lock if it can wait for `failover` + W with its next extension. A client without the setting never
    /// counts the votes of a promoted replica.
    ///
    /// ```swift
    /// try await TestFleet.inVirtualTime(nodes: 1, skipsIdleTime: true) { fleet in
    ///     var configuration = fleet.configuration
    ///     configuration.failover = .seconds(2)
    ///     let redlock = try Redlock(configuration: configuration)
    ///     try await redlock.withLock("orders/42", ttl: .seconds(30)) {
    ///         try await fleet.failOver(node: 1)
    ///         await fleet.advance(by: .seconds(60))
    ///         #expect(!Task.isCancelled)
    ///     }
    /// }
    /// ```
    ///
    /// For an outage before the promotion, call ``kill(node:)`` or ``pause(node:)`` first. Unlike a real node, a node of a
    /// fleet does not pause at its first use. It does for a second `keyPrefix`.
    public func failOver(node number: Int) async throws {
        guard let node = await node(number) else { throw noSuchNode(number) }
        await settle()
        try await node.failOver()
        await settle()
    }

    /// Fails a node over as an operator does for an upgrade: a replica with all locks takes its address, and the former primary
    /// follows it.
    ///
    /// Set `failover` in the client's configuration, well below `maxTTL`. A client that was connected before then proves the new
    /// primary to be an *heir*, so locks go on without a pause.
    ///
    /// - Parameter number: the node, counted from 1. It must be running.
    public func failOverAsPlanned(node number: Int) async throws {
        guard let node = await node(number) else { throw noSuchNode(number) }
        await settle()
        guard await node.run({ $0.isUp && !$0.isFrozen }) else {
            throw TestFleetError(description: "node \(number) is killed or frozen, so it cannot hand its role over; call failOver(node:)")
        }
        await node.run { $0.handOver() }
        await settle()
    }

    /// Freezes a node, counted from 1. The node accepts connections, but executes no command until ``resume(node:)``.
    public func pause(node number: Int) async { await on(number) { $0.isFrozen = true } }

    /// Resumes a frozen node, counted from 1. The node executes the commands that arrived while it was frozen.
    public func resume(node number: Int) async { await on(number) { $0.resume() } }

    /// Delays all future replies of a node, counted from 1, by `duration`. Pass `.zero` to remove the delay.
    public func delay(node number: Int, by duration: Duration) async {
        let delay = TimeAmount.nanoseconds(max(Nanoseconds(duration).count, 0))
        await on(number) { $0.delay = delay }
    }

    /// Deletes all keys on a node, counted from 1, as `FLUSHALL` does.
    public func wipe(node number: Int) async { await on(number) { $0.wipe() } }

    /// Steps the wall clock of a node, counted from 1: forward, or back if `step` is negative. Steps add up.
    ///
    /// As in Redis, the node's keys then expire that much earlier or later, and clients quarantine a node whose clock has
    /// jumped far ahead. A step that takes the clock outside of the years 1971 to 2099 fails the test.
    public func stepClock(node number: Int, by step: Duration) async {
        guard let node = await node(number) else { return }
        await stepClocks(of: [node], by: step)
    }

    /// Steps the wall clocks of all nodes as ``stepClock(node:by:)`` does. Periodic jobs follow these clocks.
    public func stepClocks(by step: Duration) async { await stepClocks(of: nodes, by: step) }

    private func stepClocks(of nodes: [InProcessNode], by step: Duration) async {
        await settle()
        for node in nodes {
            guard await node.run({ $0.stepClock(by: Nanoseconds(step)) }) else {
                await fail(.clockOutOfRange("a step of \(step)"))
                return
            }
        }
        await settle()
    }

    /// Makes all nodes refuse scripts, as Redis does for a user without that ACL permission.
    package func refuseScripts(_ refuses: Bool = true) async { await onAllNodes { $0.server.allowsScripts = !refuses } }

    /// Makes all nodes answer every lock command with this error reply. Nil restores normal replies.
    package func complain(_ complaint: String?) async { await onAllNodes { $0.server.complaint = complaint } }

    /// Makes all nodes refuse writes with the `WriteRefusal` that has this error code, such as `OOM`. Nil ends that.
    package func refuseWrites(with code: String?) async {
        let refusal = code.flatMap { code in WriteRefusal.allCases.first { $0.rawValue.hasPrefix(code) } }
        await onAllNodes { $0.server.writeRefusal = refusal }
    }

    /// Closes the connections to all nodes, so that the replies that are under way get lost.
    package func breakConnections() async { await onAllNodes { $0.closeConnections() } }

    /// Returns the total number of commands that the nodes have executed.
    package func commands() async -> Int {
        await onAllNodes(\.commands).reduce(0, +)
    }

    /// Returns the node with this number, counted from 1. If there is none, fails the test and returns nil.
    private func node(_ number: Int) async -> InProcessNode? {
        if (1...nodes.count).contains(number) { return nodes[number - 1] }
        await fail(noSuchNode(number))
        return nil
    }

    private func noSuchNode(_ number: Int) -> TestFleetError {
        TestFleetError(description: "there is no node \(number); the nodes are 1 to \(nodes.count)")
    }

    /// Fails the test that has misused this fleet, without affecting other tests in the process.
    ///
    /// In real time, no call could throw the error, and the kit depends on no test framework that could record it. So the
    /// error is printed and all nodes are killed.
    func fail(_ error: TestFleetError) async {
        if let thread {
            thread.fail(error)
            return
        }
        let line = "error: TestFleet ends all its nodes, because \(error)\n"
        _ = write(STDERR_FILENO, line, line.utf8.count)
        await onAllNodes { $0.kill() }
    }

    /// Runs `body` on one node's event loop, with all pending events processed before and after.
    private func on(_ number: Int, _ body: @escaping @Sendable (InProcessNode) -> Void) async {
        guard let node = await node(number) else { return }
        await settle()
        await node.run(body)
        await settle()
    }

    /// Runs `body` on each node's event loop in turn, with all pending events processed before and after.
    @discardableResult
    private func onAllNodes<Value: Sendable>(_ body: @escaping @Sendable (InProcessNode) -> Value) async -> [Value] {
        await settle()
        var values: [Value] = []
        for node in nodes { values.append(await node.run(body)) }
        await settle()
        return values
    }

    /// In virtual time, processes all events that are due now, so that each fleet call sees the effects of the previous one.
    private func settle() async { await thread?.advance(by: .zero) }
}
