package import RedlockCore

/// What clients that connect later should know about the age of a server process. The server keeps it for them.
///
/// It names the process and its data: `RUNID REPLID WORD`. A server keeps its run id when it becomes a replica and drops its keys. The server
/// that it then copies may have copied this mark from it before.
package enum AdmissionMark: Hashable, Sendable {
    /// An operator says that the process has forgotten no lock.
    case admitted
    /// A client has known the process for so long. Locks from before are over, if none lasts longer.
    case watched(Nanoseconds)
    /// A client knows that the process is younger than it says.
    case young

    /// Longer than any quarantine, which is at most a day for the ttl and half of one for drift. Then the server votes because of its age,
    /// unless it was a replica.
    package static let seconds = 2 * 24 * 3600

    static let query = ["GET", "\(LockKey.admittedName)"]

    /// The command that admits this server process. For any other process or data the mark means nothing.
    package static func command(admitting server: ServerIdentity) -> [String] {
        ["SET", "\(LockKey.admittedName)", admitted.text(for: server)] + (server.wasReplica ? [] : ["EX", "\(seconds)"])
    }

    /// The command that leaves this mark at the server.
    func command(for server: ServerIdentity, lasting span: Nanoseconds) -> [String] {
        ["SET", "\(LockKey.admittedName)", text(for: server), "PX", "\(max(span.wholeMilliseconds, 1))"]
    }

    private func text(for server: ServerIdentity) -> String {
        let word =
            switch self {
            // To clients of earlier versions, this is a server that was watched for so long.
            case .admitted: "\(Self.seconds * 1_000)"
            case .watched(let span): "\(span.wholeMilliseconds)"
            case .young: "young"
            }
        return "\(server.runID) \(server.replicationID ?? "") \(word)"
    }

    /// Reads a mark; nil if it names another process or other data, as one that came back from disk does.
    init?(_ text: String, of server: ServerIdentity) {
        let words = text.split(separator: " ", omittingEmptySubsequences: false)
        guard words[0] == server.runID[...] else { return nil }
        switch words.count {
        // Earlier versions and operators' scripts name only the process. That proves nothing if its data came from elsewhere.
        case 1 where !server.hasFormerData: self = .admitted
        case 3 where words[1] == (server.replicationID ?? "")[...]:
            let span = Int64(words[2]).map { Nanoseconds.milliseconds($0) }
            self = span.map { $0 < .seconds(Int64(Self.seconds)) ? .watched($0) : .admitted } ?? .young
        default: return nil
        }
    }
}
