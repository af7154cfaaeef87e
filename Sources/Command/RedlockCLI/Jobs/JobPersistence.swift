import RedlockNode

/// What `doctor` and `jobs` say about nodes without an append-only file. Locks are safe on those, so it is only a note.
enum JobPersistence {
    static let risk = "can forget jobs in a restart, so that finished and retired ones run again"
    static let remedy =
        "turn on `appendonly yes` while the server runs, by the steps under \"Persistence\" in \"Deploying nodes\", because a restart that "
        + "turns it on erases all data; if your provider has no such setting, export the jobs regularly"

    /// Names those nodes among the ones that have answered; nil if there is none.
    static func note(on responses: [NodeResponse<Void>], of deployment: Deployment) -> String? {
        let forgetful = zip(deployment.nodes, responses).filter { $1.votingStatus?.identity.keepsAppendOnlyFile == false }
        guard !forgetful.isEmpty else { return nil }
        return "\(forgetful.map { NodeRow.label(of: $0.0) }.joined(separator: ", ")) \(risk); \(remedy)"
    }
}
