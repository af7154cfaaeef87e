import Foundation
import NIOCore
import NIOPosix
public import Redlock
import RedlockCore
import RedlockNode
import RedlockNodeModel
import VirtualTime

/// Lock nodes inside your test's process, for the tests of services that use ``Redlock``.
///
/// The nodes speak the real protocol on ports of 127.0.0.1. So a test uses the real client with real URLs, and needs no
/// redis-server. Each fleet has nodes of its own, so tests can run in parallel.
///
/// In ``inVirtualTime(nodes:skipsIdleTime:seed:waiting:_:)``, the test moves the clock:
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
/// Nodes are numbered from 1. A call with any other number fails a test in virtual time. In real time, it prints the mistake and ends all
/// nodes of the fleet, so that the test gets no more locks.
///
/// > Note: The nodes know what locks need, and no other commands. They keep nothing on disk.
public final class TestFleet: Sendable {
    private let nodes: [FleetNode]
    /// When the fleet was made, for ``elapsed`` in real time.
    let createdAt = ContinuousClock.now
    /// Nil if the nodes have sockets, and time passes as it does.
    let thread: VirtualThread?

    /// Starts nodes that have no locks. Their votes count at once.
    ///
    /// - Parameter nodes: how many, 5 by default, and 32 at most.
    /// - Throws: if no port can be opened.
    public init(nodes count: Int = 5) async throws {
        let numbers = 0..<min(max(count, 1), NodeSet.capacity)
        thread = VirtualThread.current
        if let thread {
            nodes = thread.addNodes(numbers)
        } else {
            nodes = numbers.map { number in
                FleetNode(number: number, on: MultiThreadedEventLoopGroup.singleton.next()) { Instant(nanoseconds: System.wallClock()) }
            }
            for node in nodes { try await node.listen() }
        }
    }

    deinit { for node in nodes { node.stop() } }

    /// The nodes' URLs, for a configuration of your own.
    public var urls: [String] { nodes.map(\.url) }

    /// Settings for a client of these nodes. The timeouts are long, so that a busy machine fails no test.
    public var configuration: RedlockConfiguration {
        var configuration = RedlockConfiguration(nodes: urls)
        configuration.attemptTimeout = .seconds(5)
        configuration.connection.timeout = .seconds(10)
        configuration.connection.longestSilence = .seconds(30)
        return configuration
    }

    // MARK: Locks

    /// Gives the lock to another client, even if one holds it now.
    ///
    /// The present holder is told with its next extension: after a third of its ttl at the latest, if its lease extends itself.
    ///
    /// - Parameters:
    ///   - resource: the name of the lock, as your code writes it. The name may also begin with the client's `keyPrefix`.
    ///   - duration: for how long the other client keeps it, unless you call ``free(_:)``.
    public func take(_ resource: String, for duration: Duration = .seconds(60)) async {
        let ttl = max(Nanoseconds(duration).wholeMilliseconds, 1)
        let stranger = LockToken(high: .random(in: .min ... .max), low: .random(in: .min ... .max))
        await onAll { $0.take(resource, for: stranger, milliseconds: ttl) }
    }

    /// Ends the lock on all nodes, even if a client holds it. The client that waits longest for it gets it.
    public func free(_ resource: String) async {
        await onAll { $0.free(resource) }
    }

    /// How many nodes have stored the lock.
    public func nodes(holding resource: String) async -> Int {
        await onAll { $0.has(resource) }.count { $0 }
    }

    /// How many nodes have stored the lock at this very moment: unlike `nodes(holding:)`, it lets no request arrive first.
    ///
    /// Nil unless the caller is on the thread of a test in virtual time.
    package func nodesRightNow(holding resource: String) -> Int? { thread?.isHere == true ? nodes.count { $0.has(resource) } : nil }

    // MARK: Faults

    // Nodes have the numbers that they have in error messages and for `cluster.sh`: the first one is 1.

    /// Ends a node. Its connections break, new ones are refused, and its locks are forgotten.
    public func kill(node number: Int) async { await on(number) { $0.kill() } }

    /// Starts a node again that was killed. As with a real one, its votes do not count until it has been up for `maxTTL`.
    public func restart(node number: Int) async throws {
        guard let node = await node(number) else { throw noSuchNode(number) }
        await settle()
        try await node.restart()
        await settle()
    }

    /// Freezes a node: it accepts connections and answers nothing until ``resume(node:)``. Then it executes what has arrived.
    public func pause(node number: Int) async { await on(number) { $0.isPaused = true } }

    /// Lets a frozen node go on.
    public func resume(node number: Int) async { await on(number) { $0.resume() } }

    /// Lets a node answer later from now on. `.zero` ends the delay.
    public func delay(node number: Int, by duration: Duration) async {
        let delay = TimeAmount.nanoseconds(max(Nanoseconds(duration).count, 0))
        await on(number) { $0.delay = delay }
    }

    /// Deletes everything on a node, as FLUSHALL does.
    public func wipe(node number: Int) async { await on(number) { $0.wipe() } }

    /// Makes the nodes refuse scripts from now on, as they do for a user without that right.
    package func refuseScripts() async { await onAll { $0.server.allowsScripts = false } }

    /// Lets the nodes answer everything about locks with this error.
    package func complain(_ complaint: String?) async { await onAll { $0.server.complaint = complaint } }

    /// How many commands the nodes have executed, all together.
    package func commands() async -> Int {
        await onAll(\.commands).reduce(0, +)
    }

    /// Fails the test if there is no node with this number.
    private func node(_ number: Int) async -> FleetNode? {
        if (1...nodes.count).contains(number) { return nodes[number - 1] }
        await fail(noSuchNode(number))
        return nil
    }

    private func noSuchNode(_ number: Int) -> TestFleetError {
        TestFleetError(description: "there is no node \(number); the nodes are 1 to \(nodes.count)")
    }

    /// Fails the one test that has misused this fleet.
    ///
    /// In real time, there is no call that could throw the error, and the kit depends on no test framework that could record it.
    func fail(_ error: TestFleetError) async {
        if let thread { return thread.fail(error) }
        try? FileHandle.standardError.write(contentsOf: Data("error: TestFleet ends all its nodes, because \(error)\n".utf8))
        await onAll { $0.kill() }
    }

    private func on(_ number: Int, _ body: @escaping @Sendable (FleetNode) -> Void) async {
        guard let node = await node(number) else { return }
        await settle()
        await node.run(body)
        await settle()
    }

    @discardableResult
    private func onAll<Value: Sendable>(_ body: @escaping @Sendable (FleetNode) -> Value) async -> [Value] {
        await settle()
        var values: [Value] = []
        for node in nodes { values.append(await node.run(body)) }
        await settle()
        return values
    }

    /// In virtual time, lets everything happen that needs no time. So each call sees what the one before has caused.
    private func settle() async { await thread?.pass(.zero) }
}
