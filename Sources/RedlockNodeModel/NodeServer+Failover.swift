import RedlockCore
package import RedlockNode

/// The scripts of `TermMarker`.
extension NodeServer {
    /// The term marker of the clients with this key prefix; nil if there is none.
    package func termMarker(prefix: String = "") -> TermMarker? { marker(named: TermMarker.key(prefix: prefix)) }

    /// Overwrites the term marker of the clients with this key prefix.
    package mutating func setTermMarker(_ marker: TermMarker, prefix: String = "") {
        store(marker, named: TermMarker.key(prefix: prefix))
    }

    /// Whether a command runs the script that records a term.
    package static func recordsTerm(_ arguments: [[UInt8]]) -> Bool { arguments.count >= 9 && arguments[1] == recordSource }

    /// Whether a command runs the script that stores the outcome of a succession.
    package static func endsSuccession(_ arguments: [[UInt8]]) -> Bool { arguments.count >= 7 && arguments[1] == successionSource }

    private static let recordSource = Array(TermMarker.recordSource.utf8)
    private static let admitSource = Array(TermMarker.admitSource.utf8)
    private static let successionSource = Array(TermMarker.successionSource.utf8)

    /// Executes `EVAL source count KEYS… ARGV…` if the source is a script of `TermMarker`; nil otherwise.
    mutating func replyToMarkerScript(_ words: Words, at now: Instant) -> [UInt8]? {
        let source = words.bytes(1)
        guard [Self.recordSource, Self.admitSource, Self.successionSource].contains(source) else { return nil }
        if let complaint { return Self.error(complaint) }
        guard acceptWrite() else { return Self.readOnlyError }
        // The script that records a term also works if the memory is full.
        guard let writeRefusal, writeRefusal.refusesDeletions || source != Self.recordSource else { return runMarkerScript(words, at: now) }
        var trial = self
        let reply = trial.runMarkerScript(words, at: now)
        let old = marker(named: words.text(3))
        let new = trial.marker(named: words.text(3))
        let isWriteOptional = source == Self.recordSource && new?.since == old?.since && new?.term.replicationID == old?.term.replicationID
        return isWriteOptional || trial.node.keys == node.keys ? reply : writeRefusal.reply
    }

    private mutating func runMarkerScript(_ words: Words, at now: Instant) -> [UInt8] {
        let source = words.bytes(1)
        let key = words.text(3)
        if source == Self.admitSource {
            let isAdmitted = admit(term: words.text(4), onlyIfFirst: words.count > 5, in: key)
            return Array(":\(isAdmitted ? 1 : 0)\r\n".utf8)
        }
        if source == Self.recordSource { return Self.bulk(Array(Self.text(of: recordTerm(words, at: now)).utf8)) }
        endSuccession(words, at: now)
        return marker(named: key).map { Self.bulk(Array(Self.text(of: $0).utf8)) } ?? RESPValue.null.encoded
    }

    private mutating func recordTerm(_ words: Words, at now: Instant) -> TermMarker {
        let key = words.text(3)
        let term = Term(runID: words.text(4), replicationID: words.text(5), epoch: UInt64(clamping: words.number(6)))
        var evidence = TermMarker.Evidence()
        evidence.lookedUp = Self.microsecond * words.number(7)
        evidence.renameWindow = Self.microsecond * words.number(8)
        evidence.earliestSince = Self.microsecond * words.number(9)
        evidence.knowsEarlierMarker = words.text(10) == TermMarker.Origin.reset.word
        evidence.epochWindow = Self.microsecond * words.number(11)
        evidence.pause = Self.microsecond * words.number(12)
        let time = Self.microsecond * (now.nanoseconds / 1_000)
        let old = marker(named: key)
        var marker = marker(recording: term, evidence, after: old, now: time)
        let deferral = Self.microsecond * words.number(13)
        if deferral > .zero, let old, old.term != term, old.term.runID == term.runID || old.since > .zero {
            guard max(time - old.lookedUp, old.lookedUp - time) >= deferral else {
                guard marker.since == time else { return marker }
                return TermMarker(term: term, since: time, lookedUp: marker.lookedUp, origin: .candidate(.unrecorded))
            }
            let origin = old.term.runID == term.runID ? marker.origin : .successor(.tooLate)
            marker = TermMarker(term: term, since: marker.since, lookedUp: marker.lookedUp, origin: origin)
        }
        admitsFirstTerm = false
        store(marker, named: key)
        return marker
    }

    /// Models `TermMarker.successionSource`.
    private mutating func endSuccession(_ words: Words, at now: Instant) {
        let key = words.text(3)
        guard let old = marker(named: key), case .candidate = old.origin, old.since > .zero else { return }
        guard Self.text(of: old).hasPrefix(words.text(5) + " ") else { return }
        let origin = TermMarker.Origin(word: words.text(6))
        if origin == .heir {
            let leadKey = NodeKey.lock(LockKey(words.text(4)))
            var lead = max(max(now.nanoseconds, old.since.count) / 1_000 - words.number(7), 0)
            if case .text(let earlier)? = node.entry(leadKey, at: now)?.value { lead += Int64(earlier) ?? 0 }
            guard lead <= words.number(8) else { return }
            _ = node.apply(.set(leadKey, .text("\(lead)"), ttl: words.number(9)), at: now)
        }
        store(TermMarker(term: old.term, since: origin == .heir ? .zero : old.since, lookedUp: old.lookedUp, origin: origin), named: key)
    }

    private static let microsecond = Nanoseconds(1_000)

    /// Models `TermMarker.recordSource`.
    private func marker(recording term: Term, _ evidence: TermMarker.Evidence, after old: TermMarker?, now: Nanoseconds) -> TermMarker {
        let lookedUp = evidence.lookedUp
        let knownOrigin = evidence.knowsEarlierMarker ? TermMarker.Origin.reset : .first
        guard let old else {
            let isAdmitted = admitsFirstTerm && node.run == 1
            return TermMarker(term: term, since: isAdmitted ? .zero : now, lookedUp: lookedUp, origin: knownOrigin)
        }
        let hasOutlastedPause = old.hasOutlasted(pause: evidence.pause)
        guard old.term.runID == term.runID else {
            return TermMarker(
                term: term, since: now, lookedUp: lookedUp, origin: hasOutlastedPause ? .candidate(nil) : .successor(.formerPaused))
        }
        let age = now - old.lookedUp
        let hasSameID = old.term.replicationID == term.replicationID
        let isNewEpochHarmless = hasSameID && hasOutlastedPause && age >= .zero && age < evidence.epochWindow
        let isSameData = hasSameID || (age >= .zero && age < evidence.renameWindow)
        let isStartCredible = old.since >= evidence.earliestSince && old.since <= now
        guard old.term.epoch == term.epoch || isNewEpochHarmless, isSameData, isStartCredible else {
            return TermMarker(term: term, since: now, lookedUp: lookedUp, origin: .reset)
        }
        let latestLookup = age >= .zero ? max(lookedUp, old.lookedUp) : lookedUp
        return TermMarker(term: term, since: old.since, lookedUp: latestLookup, origin: old.isFirst ? knownOrigin : old.origin)
    }

    /// Models `TermMarker.admitSource`, and returns whether it has ended the pause.
    private mutating func admit(term: String, onlyIfFirst: Bool, in key: String) -> Bool {
        guard let old = marker(named: key), Self.text(of: old).hasPrefix(term), old.isFirst || !onlyIfFirst else { return false }
        store(TermMarker(term: old.term, since: .zero, lookedUp: old.lookedUp, origin: old.origin), named: key)
        return true
    }

    private func marker(named key: String) -> TermMarker? {
        guard case .text(let text)? = node.keys[.lock(LockKey(key))]?.value else { return nil }
        return TermMarker(text)
    }

    private mutating func store(_ marker: TermMarker, named key: String) {
        node.keys[.lock(LockKey(key))] = SimulatedNode.Entry(value: .text(Self.text(of: marker)), expiresAt: nil)
    }

    /// The value of a marker's key.
    package static func text(of marker: TermMarker) -> String {
        let term = "\(marker.term.runID) \(marker.term.replicationID) \(marker.term.epoch)"
        let times = "\(marker.since.count / microsecond.count) \(marker.lookedUp.count / microsecond.count)"
        return "\(term) \(times) \(marker.origin.word)"
    }
}
