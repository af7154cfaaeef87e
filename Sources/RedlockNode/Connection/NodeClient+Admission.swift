import NIOCore
package import RedlockCore

/// Servers whose votes do not count: what may change that while clients are connected.
extension NodeClient {
    /// When the votes of the server begin to count, if they do not yet. It may take until `distantFuture`.
    package func quarantineEnd(at now: Instant) -> Instant? { trust.quarantineEnd(at: now) }

    /// Whether this client has known another server process at this address.
    package var hasRestarted: Bool { trust.hasRestarted }

    /// Whether the server may have forgotten locks in a restart. If not, only its clock can keep its votes from counting.
    package func mayHaveForgotten(at now: Instant) -> Bool { now < trust.remembersFrom }

    /// How long a new lock that the server grants now must wait before it counts, because the server's clock was stepped (C4).
    package func grantDelay(at now: Instant) -> Nanoseconds { trust.forwardSteps.grantDelay(at: now) }

    /// Looks for the mark now and then, until the votes count or the connection is another one. At first every second, later after
    /// each tenth of the time that has passed: some thirty small commands in a quarantine of a minute.
    func watchForAdmission(of server: ServerIdentity) {
        let now = surroundings.now()
        // A subscribed connection allows no other commands.
        guard quarantineEnd(at: now) != nil, !options.greeting.isListening else { return }
        eventLoop.scheduleTask(in: .nanoseconds(max((now - server.readAt) / 10, .seconds(1)).count)) {
            guard self.identity?.readAt == server.readAt, self.ask(AdmissionMark.query, then: self.readMark) else { return }
            self.watchForAdmission(of: server)
        }
    }

    func readMark(_ reply: RESPValue) {
        guard let identity else { return }
        if let text = reply.text { trust.read(AdmissionMark(text, of: identity)) } else if reply == .null { trust.read(nil) }
    }

    /// Leaves a mark for clients that connect later, if the server's uptime would mislead them. A long one is renewed each hour.
    package func tellNewcomers() {
        let now = surroundings.now()
        guard isUp, !options.greeting.isListening, let identity, let (mark, span) = trust.mark(at: now) else { return }
        guard mark == .young || now - markedAt > .seconds(3600) else { return }
        if ask(mark.command(for: identity, lasting: span)) { markedAt = now }
    }

    /// Lets a server that is refused introduce itself again now and then, on another connection: a replica may have become a master.
    func lookAgainWhileRefused() {
        guard refusal != nil, let server = identity else { return }
        eventLoop.scheduleTask(in: .nanoseconds(options.stallTimeout.count)) { [weak self] in
            guard let self, self.isUp, self.identity?.readAt == server.readAt else { return }
            self.replace()
            self.lookAgainWhileRefused()
        }
    }
}
