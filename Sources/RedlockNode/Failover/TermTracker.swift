import RedlockCore

// The problem: replication is asynchronous, so a promoted replica may lack locks. And a primary that was cut off cannot
// tell that it was replaced, so it goes on granting locks to the clients that still reach it.
//
// The idea: bound both sides in time. A client counts a server's votes only within W of a lookup that found it, so all
// clients have left a former primary X = W + D after anybody found the new one. Its last locks end Q later. The first
// client that finds a new primary stores the server's time in the `TermMarker`, and nobody counts that server's grants
// until X + Q after that time.
//
// An example with Sentinel, W = 5 s and Q = 60 s: the primary is cut off together with client A, whose last lookup was at
// second 0. A replica is promoted at second 3, and client B writes the marker. A's votes stop counting at second 5, and
// its last lease ends by second 65. B gets its first lock at second 68.

/// A reading of the term marker, with the server's time from directly behind it on the same connection.
struct TermReading {
    var marker: TermMarker
    var serverTime: Nanoseconds
    var askedAt: Instant
    var answeredAt: Instant
}

/// The times, on the client's clock, between which the votes of a node that fails over count.
struct VotingWindow: Equatable {
    /// Requests for new locks count if they are sent from this instant on (F3).
    var votesFrom: Instant
    /// With a single node, extensions count if they are sent from this instant on (F5).
    var extensionsFrom: Instant
    /// Votes count only if they are read before this instant (F1).
    var countsUntil: Instant
}

/// Derives the `VotingWindow` of one connection from lookups and readings of the term marker. A pure value.
struct TermTracker {
    private let timing: FailoverTiming
    /// The latest marker that describes the connection's server.
    private(set) var marker: TermMarker
    private(set) var window: VotingWindow
    /// The server's time in the latest reading, which is before the start of any later lookup.
    private(set) var serverTime: Nanoseconds
    /// Until this instant, readings move no bound in the unsafe direction, because the server's clock was stepped.
    private var distrustsClockUntil = Instant.distantPast

    /// Begins to track the term that a lookup has found and recorded in the marker.
    init(_ timing: FailoverTiming, reading: TermReading, lookupStartedAt: Instant) {
        self.timing = timing
        marker = reading.marker
        serverTime = reading.serverTime
        window = Self.pause(in: reading, timing)
        recordLookup(of: marker.term, startedAt: lookupStartedAt)
    }

    /// Records that this client's own lookup has found `term`. A different term counts only once it is in the marker.
    mutating func recordLookup(of term: Term, startedAt: Instant) {
        guard term == marker.term else { return }
        window.countsUntil = max(window.countsUntil, startedAt + timing.lookupValidity)
    }

    /// Whether a marker that another client may have written describes the connection's server.
    func describesServer(_ other: TermMarker) -> Bool {
        other.term.runID == marker.term.runID && other.term.replicationID == marker.term.replicationID
    }

    /// Takes a reading whose marker describes the connection's server.
    ///
    /// - Returns: whether the marker has another term or start than before. Earlier requests must then not count.
    mutating func record(_ reading: TermReading) -> Bool {
        let previous = marker
        marker = reading.marker
        serverTime = reading.serverTime
        let pause = Self.pause(in: reading, timing)
        let isSameEpoch = marker.term.epoch == previous.term.epoch
        // The script keeps `since` across a new replication id only if the term goes on (F4b).
        let isNewPause = !isSameEpoch || marker.since != previous.since
        let trustsClock = reading.answeredAt >= distrustsClockUntil
        if isNewPause {
            window.votesFrom = pause.votesFrom
            window.extensionsFrom = pause.extensionsFrom
            if marker.term != previous.term { window.countsUntil = .distantPast }
        } else if trustsClock {
            // Every reading gives a safe bound, and a later one has less to allow for a slow clock.
            window.votesFrom = min(window.votesFrom, pause.votesFrom)
            window.extensionsFrom = min(window.extensionsFrom, pause.extensionsFrom)
        }
        if trustsClock { recordSharedLookup(in: reading) }
        return isNewPause
    }

    /// Records that the server's clock was stepped, so that the times in the marker cannot be compared with it for a while.
    mutating func recordClockStep(at now: Instant) {
        distrustsClockUntil = now + timing.clientTime(forServerTime: timing.pause)
    }

    /// Whether the latest lookup, by this client or another, is so old that this client should make one.
    func needsLookup(at now: Instant) -> Bool { now >= window.countsUntil - timing.lookupValidity + timing.refreshAge }

    /// Extends the window by the latest lookup of any client, as the marker reports it (F1b).
    private mutating func recordSharedLookup(in reading: TermReading) {
        let age = reading.serverTime - marker.lookedUp
        guard age >= .zero else { return }
        let lookupStartedAt = reading.askedAt - timing.clientTime(forServerTime: age)
        recordLookup(of: marker.term, startedAt: lookupStartedAt)
    }

    /// The pause that one reading implies, in a window that no lookup has opened yet.
    private static func pause(in reading: TermReading, _ timing: FailoverTiming) -> VotingWindow {
        func end(of span: Nanoseconds) -> Instant {
            let remaining = reading.marker.since + span - reading.serverTime
            guard reading.marker.since > .zero, remaining > .zero else { return .distantPast }
            return reading.answeredAt + timing.clientTime(forServerTime: remaining)
        }
        return VotingWindow(votesFrom: end(of: timing.pause), extensionsFrom: end(of: timing.overlap), countsUntil: .distantPast)
    }
}
