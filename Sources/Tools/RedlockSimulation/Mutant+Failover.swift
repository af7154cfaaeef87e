import RedlockCore
import RedlockNode
import RedlockNodeModel

/// The mutants of the failover rules, as servers that mislead a correct client.
extension Mutant {
    /// The command that this mutant executes in place of one that records a term. Clients restart a pause that began too early
    /// (F2b), which would hide the mutants that cause one. These lose that request, which is in the optional arguments.
    func alter(recording arguments: [[UInt8]]) -> [[UInt8]] {
        let requiredArguments = 9
        let keepsEarlyPause = [.oldMarkerBelieved, .pauseOfFormerTerm, .pauseWithoutQuarantine, .failbackUnnoticed].contains(self)
        if self == .everyEpochPauses { return arguments.dropLast(2) }
        return keepsEarlyPause ? Array(arguments.prefix(requiredArguments)) : arguments
    }

    /// The command that this mutant executes in place of one that declares an heir.
    func alter(endingSuccession arguments: [[UInt8]]) -> [[UInt8]] {
        let greatestLeadIndex = 8
        guard arguments.count > greatestLeadIndex, self == .heirNeverProved else { return arguments }
        var arguments = arguments
        arguments[greatestLeadIndex] = Array("-1".utf8)
        return arguments
    }

    /// The marker that this mutant stores when `marker` begins a new term; nil if it stores the right one.
    func alter(_ marker: TermMarker, replacing old: TermMarker?, _ options: SimulationOptions) -> TermMarker? {
        guard let old else { return nil }
        let since: Nanoseconds
        switch self {
        case .pauseOfFormerTerm: since = old.since
        case .pauseWithoutQuarantine: since = marker.since - options.quarantine
        case .failbackUnnoticed where old.term.runID == marker.term.runID: since = old.since
        default: return nil
        }
        return TermMarker(term: marker.term, since: since, lookedUp: marker.lookedUp, origin: .reset)
    }

    /// The reply with which this mutant answers a command about terms or heirs; nil for the right reply, and for other commands.
    func replyAboutTerm(to arguments: [[UInt8]], on server: inout NodeServer, at now: Instant) -> [UInt8]? {
        if NodeServer.endsSuccession(arguments) { return server.reply(to: alter(endingSuccession: arguments), at: now) }
        // Both bounds of an heir's lead are measured against the former primary's time.
        if self == .heirsLeadIgnored, server.isReplica, arguments == [Array("TIME".utf8)] {
            return server.reply(to: arguments, at: now + .seconds(60))
        }
        guard self == .lookupNeverExpires, arguments.first == Array("GET".utf8), let marker = server.termMarker() else { return nil }
        // Every client believes that another one has just made a lookup.
        let lookedUp = now - Instant(nanoseconds: 0)
        server.setTermMarker(TermMarker(term: marker.term, since: marker.since, lookedUp: lookedUp, origin: marker.origin))
        return server.reply(to: arguments, at: now)
    }
}
