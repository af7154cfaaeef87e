import NIOCore
package import RedlockCore

/// Evictions and flushes. `KeyLossDetector` has the rules, and `VotingSession` checks for a loss behind lock requests.
extension NodeClient {
    /// The risk that the connected server evicts locks; nil if there is none.
    package var evictionRisk: EvictionRisk? { identity.flatMap(EvictionRisk.init) }

    /// When this client last saw the server's count of evicted keys rise.
    package var lastEvictionAt: Instant? { quarantine.keyLoss.lastEvictionAt }

    /// Why the server grants no new locks after it has lost keys; nil if it has lost none for a whole quarantine.
    ///
    /// An observer also reports a loss that no client has recorded, although its `quarantineEnd(at:)` ignores that loss.
    package func keyLossPause(at now: Instant) -> KeyLossPause? {
        eventLoop.assertInEventLoop()
        if let loss = quarantine.keyLoss.latest, now < quarantine.keyLossPauseEnd {
            return KeyLossPause(cause: loss.cause, timeLeft: quarantine.keyLossPauseEnd - now)
        }
        guard options.isObserver else { return nil }
        return quarantine.keyLoss.unrecorded.map { KeyLossPause(cause: $0.cause, timeLeft: nil) }
    }

    /// Whether the server may have lost its vote for another client within the last quarantine, as far as the checks have shown.
    package func mayHaveLostKeys(at now: Instant) -> Bool { now < quarantine.keyLossPauseEnd || quarantine.keyLoss.needsExamination }

    /// Whether the client is about to record a loss in the marker. If it exits first, the pause begins anew for the next client.
    package var isRecordingKeyLoss: Bool {
        !options.isObserver && quarantine.keyLoss.unrecorded != nil && (session?.unansweredQueryCount ?? 0) > 0
    }

    /// Checks whether the server's settings now let it evict keys, or no longer do.
    package func checkEvictionPolicy() {
        guard quarantine.keyLoss.checksCount, refusal == nil else { return }
        link.send(["INFO", "memory"]) { reply in
            guard let text = reply.text else { return }
            let info = ServerInfo(text)
            let risk = EvictionRisk(policy: info.maxmemoryPolicy, limit: info.count("maxmemory"))
            self.quarantine.keyLoss.checkPolicy(mayEvict: risk != nil)
        }
    }

    /// Ends the pause after an eviction or a flush, for all clients with this key prefix. Does nothing without such a pause.
    /// May be called from any thread.
    ///
    /// This is safe only if no client can hold a lock that the server has lost (assumption A3).
    package func admitAfterKeyLoss(timeout: Nanoseconds) async throws(NodeFault) {
        let isPaused = try? await eventLoop.submit { self.keyLossPause(at: self.environment.now()) != nil }.get()
        guard isPaused == true else { return }
        // After a flush, any client's connection changes the marker twice, including our own.
        for _ in 0..<3 where try await storeAdmission(timeout: timeout) { return }
        throw NodeFault(.notServing, "has changed its marker \(markerKey) meanwhile; run admit again")
    }

    /// Returns false if the marker has changed between the examination and the write.
    private func storeAdmission(timeout: Nanoseconds) async throws(NodeFault) -> Bool {
        let replies = try await link.commands(examination, timeout: timeout)
        let marker = try? await eventLoop.submit {
            self.reading(from: replies).flatMap { self.quarantine.keyLoss.admission(after: $0, randomID: self.environment.seed()) }
        }.get()
        guard let marker else { throw NodeFault(.notServing, "does not show its marker \(markerKey); run admit again") }
        let write = commands(replacing: replies[0].text.map { Array($0.utf8) }, with: marker)
        switch try await link.commands(write, timeout: timeout).last {
        case .integer(1)?, .status?: return true
        case .error(let text)?: throw NodeFault(errorReply: text, of: endpoint.spelling)
        default: return false
        }
    }

    // MARK: Examinations

    private var markerKey: String { IntactMarker.key(prefix: options.keyPrefix) }

    /// The commands whose replies make a `KeyLossReading`.
    var examination: [[[UInt8]]] {
        let admission = endpoint.failover == nil ? [AdmissionMark.query] : []
        let commands = [["GET", markerKey], ["INFO"], KeyLossReading.statisticsQuery, ["TIME"]] + admission
        return commands.map { $0.map { Array($0.utf8) } }
    }

    /// Parses the replies to `examination`; nil if they prove nothing.
    func reading(from replies: [RESPValue]) -> KeyLossReading? {
        let now = environment.now()
        guard var server = try? ServerIdentity(ServerInfo(replies[1].text ?? ""), readAt: now) else { return nil }
        server.failsOver = endpoint.failover != nil
        server.mark = replies.dropFirst(4).first?.text.flatMap { AdmissionMark($0, of: server) }
        return KeyLossReading(marker: replies[0], server: server, statistics: replies[2], time: replies[3], at: now)
    }

    /// Applies an examination, and records its conclusion in the marker.
    ///
    /// - Parameter mayCreateMarker: false for the examination that follows the marker's creation, so that a server which rejects
    ///   the write isn't asked in a loop.
    func record(_ reading: KeyLossReading, in session: VotingSession, isHandshake: Bool, mayCreateMarker: Bool = true) {
        let write = reportingKeyLoss { quarantine.examine(reading, isHandshake: isHandshake) }
        guard let write, write.new != nil || mayCreateMarker, Preflight.refusal(of: identity ?? reading.server) == nil else { return }
        let new = write.new ?? IntactMarker(randomID: environment.seed())
        session.send(commands(replacing: write.old, with: new)) { replies in
            self.quarantine.keyLoss.finish(write, with: replies[replies.count - 1])
        }
        if write.new == nil { session.examineServer(mayCreateMarker: false) }
    }

    private func commands(replacing old: [UInt8]?, with marker: IntactMarker) -> [[[UInt8]]] {
        LockScripts.commands(replacing: old, with: Array(marker.text.utf8), in: Array(markerKey.utf8), usesScripts: options.usesScripts)
    }

    /// Runs `body`, and notifies the delegate if the server's pause for a loss of keys has begun.
    func reportingKeyLoss<Value>(_ body: () -> Value) -> Value {
        let previousEnd = quarantine.keyLossPauseEnd
        let value = body()
        guard quarantine.keyLossPauseEnd > previousEnd else { return value }
        let now = environment.now()
        if previousEnd <= now, let pause = keyLossPause(at: now) { delegate?.node(id, hasLostKeys: pause) }
        return value
    }
}
