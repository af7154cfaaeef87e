package import RedlockCore

/// The DNS queries that are under way, each with the connections that await its answer. A pure value.
///
/// Connections to one name share a query. Otherwise each attempt to connect would block another thread while the DNS is
/// silent, and an answer that takes longer than the connect timeout would never be used. So an answer can be much older
/// than the connection that gets it.
package struct SharedQueries<Waiter> {
    private var queries: [String: (startedAt: Instant, waiters: [Waiter])] = [:]

    package init() {}

    /// Adds a waiter to the query for `name`.
    ///
    /// - Returns: when that query began, and whether it is new, so that the caller must start it.
    package mutating func join(_ name: String, _ waiter: Waiter, at now: Instant) -> (startedAt: Instant, isFirst: Bool) {
        let startedAt = queries[name]?.startedAt
        queries[name, default: (startedAt: now, waiters: [])].waiters.append(waiter)
        return (startedAt: startedAt ?? now, isFirst: startedAt == nil)
    }

    /// Ends the query for `name`, and returns its waiters.
    package mutating func finish(_ name: String) -> [Waiter] { queries.removeValue(forKey: name)?.waiters ?? [] }

    /// Removes waiters from the query for `name`, which goes on.
    mutating func leave(_ name: String, where isLeaving: (Waiter) -> Bool) { queries[name]?.waiters.removeAll(where: isLeaving) }

    /// When the query for `name` began; nil if none is under way.
    func start(of name: String) -> Instant? { queries[name]?.startedAt }
}

extension SharedQueries: Sendable where Waiter: Sendable {}
