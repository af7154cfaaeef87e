import RedlockCore
import RedlockNode

/// The servers behind a ``RedisFencingGuard``. Sends each command to the current primary of its key, and never runs it
/// twice.
///
/// A plain URL has one connection for good. With failover, a former primary may go on answering on an old connection.
/// So a connection is used only for `lookupValidity`, and the next command then looks up the primary and opens another.
/// A timeout, or a reply such as `READONLY` or `MOVED`, ends its use at once.
///
/// A Cluster has one *route* for each primary in use: its slots, and a connection. The commands of a route share its
/// connection and its lookups, so the number of connections depends neither on the keys nor on the callers, and a dead
/// primary does not delay the routes of others. Any other storage has one route with all slots.
actor GuardedStorage {
    /// How long a connection to storage that fails over is used after the start of its lookup.
    private static let lookupValidity = Nanoseconds.seconds(5)
    /// How long a command that has certainly not run is retried, which is enough to follow a failover that is complete.
    private static let retryLimit = Nanoseconds.seconds(2)
    private static let retryInterval = Duration.milliseconds(100)

    private struct Route {
        let slots: [ClosedRange<Int>]
        /// The connection to the slots' primary; nil if the next command must look up the primary.
        var connection: GuardedConnection?
    }

    private typealias Lookup = Task<Result<GuardedConnection, RedlockError>, Never>

    nonisolated let endpoint: NodeEndpoint
    /// The known routes. No slot is in two of them.
    private var routes: [Route]
    /// The lookups under way, by the slots of their route. All slots without a route share the empty key.
    private var lookups: [[ClosedRange<Int>]: Lookup] = [:]

    /// Connects to the primary, in a Cluster to the owner of the first slot.
    init(_ endpoint: NodeEndpoint) async throws(RedlockError) {
        let connection = try await GuardedConnection(to: endpoint, slot: 0)
        self.endpoint = endpoint
        routes = [Route(slots: connection.slots, connection: connection)]
    }

    // MARK: Sending

    /// The result of one attempt to send a command.
    private enum Attempt {
        case answered(RESPValue)
        /// The command has certainly not run, and may succeed later. The text says why.
        case notRun(String)
    }

    /// Runs `command` at most once on the primary that has `key`, and returns the reply, which may be an error.
    ///
    /// - Parameter resource: The guarded key, for errors.
    nonisolated func send(_ command: [String], toOwnerOf key: String, resource: String) async throws -> RESPValue {
        let slot = endpoint.isCluster ? ClusterSlots.slot(of: key.utf8) : 0
        let deadline = BootClock.now() + Self.retryLimit
        while true {
            switch try await attempt(command, slot: slot, resource: resource) {
            case .answered(let reply):
                return reply
            case .notRun(let reason):
                guard endpoint.failover != nil else { throw RedlockError(.unreachable, reason, resource: resource) }
                guard BootClock.now() < deadline else {
                    throw RedlockError(.unreachable, about: resource, "\(reason); \(.lockName) was not written")
                }
                try await Task.sleep(for: Self.retryInterval)
            }
        }
    }

    private nonisolated func attempt(_ command: [String], slot: Int, resource: String) async throws(RedlockError) -> Attempt {
        let failsOver = endpoint.failover != nil
        let connection: GuardedConnection
        do {
            connection = try await self.connection(for: slot)
        } catch {
            guard error.code == .unreachable else { throw RedlockError(error.code, error.message, resource: resource) }
            return .notRun(error.message)
        }
        do {
            // A lost connection is noticed before sending, because a failure afterwards has an unknown outcome.
            try await connection.waitUntilAlive()
        } catch {
            return .notRun("the guarded server \(endpoint) \(error)")
        }
        let reply: RESPValue
        do {
            reply = try await connection.send(command)
        } catch {
            if failsOver { await retire(connection) }
            throw RedlockError(.unreachable, "the guarded server \(endpoint) \(error)", resource: resource)
        }
        guard failsOver, case .error(let text) = reply else { return .answered(reply) }
        return await classify(errorReply: text, from: connection, slot: slot)
    }

    /// Recognizes the error replies with which a server declines a command before it has changed anything.
    private nonisolated func classify(errorReply text: String, from connection: GuardedConnection, slot: Int) async -> Attempt {
        let code = text.prefix { $0 != " " }
        let shown = NodeFault.safe(text)
        if endpoint.isCluster, ["ASK", "TRYAGAIN"].contains(code) {
            // The slot's next owner refuses a script, too, unless both the key and its fence exist there.
            return .notRun("the guarded Cluster \(endpoint) is moving hash slot \(slot) (\(shown)); try again after the migration")
        }
        // Redis 6.2 nests the code of an error inside a script. A replica stops the script at its first write.
        let isNoPrimary = NodeFault.indicatesDemotion(text) || text.firstRange(of: ": -READONLY") != nil
        let isNoOwner = endpoint.isCluster && ["MOVED", "CLUSTERDOWN"].contains(code)
        guard isNoPrimary || isNoOwner else { return .answered(.error(text)) }
        await retire(connection)
        return .notRun("the guarded server \(endpoint) has no primary that accepts writes (\(shown))")
    }

    // MARK: Routing

    /// Returns a connection to the primary of `slot`, after a lookup if the last one is too old.
    private func connection(for slot: Int) async throws(RedlockError) -> GuardedConnection {
        while true {
            let route = routes.first { $0.slots.contains { $0.contains(slot) } }
            if let connection = route?.connection, isUsable(connection) { return connection }
            let routeSlots = route?.slots ?? []
            let lookup = lookups[routeSlots] ?? startLookup(of: slot, for: routeSlots)
            let found = try await lookup.value.get()
            // Another command's lookup may have been for a slot of another primary.
            if found.slots.contains(where: { $0.contains(slot) }) { return found }
        }
    }

    private func isUsable(_ connection: GuardedConnection) -> Bool {
        endpoint.failover == nil || BootClock.now() - connection.lookedUpAt < Self.lookupValidity
    }

    private func startLookup(of slot: Int, for routeSlots: [ClosedRange<Int>]) -> Lookup {
        let lookup = Lookup {
            defer { self.lookups[routeSlots] = nil }
            do throws(RedlockError) {
                let connection = try await GuardedConnection(to: self.endpoint, slot: slot)
                self.addRoute(over: connection)
                return .success(connection)
            } catch {
                return .failure(error)
            }
        }
        lookups[routeSlots] = lookup
        return lookup
    }

    /// Adds the route of a new connection. Removes the routes that it contradicts, and closes expired connections.
    private func addRoute(over connection: GuardedConnection) {
        routes.removeAll { route in route.slots.contains { range in connection.slots.contains { $0.overlaps(range) } } }
        for case let old? in routes.map(\.connection) where !isUsable(old) { retire(old) }
        routes.append(Route(slots: connection.slots, connection: connection))
    }

    /// Stops using a connection, so that the next command of its route makes a lookup.
    private func retire(_ connection: GuardedConnection) {
        for index in routes.indices where routes[index].connection === connection { routes[index].connection = nil }
    }
}
