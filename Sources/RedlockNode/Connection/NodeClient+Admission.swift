import NIOCore
package import RedlockCore

/// Servers whose votes do not count: what may change that while clients are connected.
extension NodeClient {
    /// When the votes of the server begin to count, if they do not yet. It may take until `distantFuture`.
    package func quarantineEnd(at now: Instant) -> Instant? { quarantine.quarantineEnd(at: now) }

    /// Whether this client has known another server process at this address.
    package var hasRestarted: Bool { quarantine.hasRestarted }

    /// Whether the server may have forgotten locks in a restart. If not, only its clock can keep its votes from counting.
    package func mayHaveForgotten(at now: Instant) -> Bool { now < quarantine.restartQuarantineEnd }

    /// How long a new lock that the server grants now must wait before it counts, because the server's clock was stepped (C4).
    package func grantDelay(at now: Instant) -> Nanoseconds { quarantine.forwardSteps.grantDelay(at: now) }

    /// Looks for the mark now and then, until the votes count or the connection is another one. At first every second, later after
    /// each tenth of the time that has passed: some thirty small commands in a quarantine of a minute.
    func watchForAdmission(of server: ServerIdentity) {
        let now = environment.now()
        // A subscribed connection allows no other commands.
        guard quarantineEnd(at: now) != nil, !options.handshakeKind.isListening else { return }
        eventLoop.scheduleTask(in: .nanoseconds(max((now - server.readAt) / 10, .seconds(1)).count)) {
            guard self.identity?.readAt == server.readAt, self.send(AdmissionMark.query, then: self.readMark) else { return }
            self.watchForAdmission(of: server)
        }
    }

    func readMark(_ reply: RESPValue) {
        guard let identity else { return }
        if let text = reply.text { quarantine.read(AdmissionMark(text, of: identity)) } else if reply == .null { quarantine.read(nil) }
    }

    /// Leaves a mark for clients that connect later, if the server's uptime would mislead them. A long one is renewed each hour.
    package func publishAdmissionMark() {
        let now = environment.now()
        guard isUp, !options.handshakeKind.isListening, let identity, let (mark, span) = quarantine.mark(at: now) else { return }
        guard mark == .young || now - markedAt > .seconds(3600) else { return }
        if send(mark.command(for: identity, lasting: span)) { markedAt = now }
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
