import RedlockNode

/// What `doctor` and `jobs` say about nodes without an append-only file. Locks are safe on those, so it is only a note.
enum JobPersistence {
    static let risk = "can forget jobs in a restart, so that finished and retired ones run again"
    /// Some servers replay their append-only file with the default user's permissions, even if that user is off.
    static let remedy = Diagnosis.configRemedy("appendonly yes") + "; a line `user default off` there must end in `~* &* +@all`"

    /// Names those nodes among the ones that have answered; nil if there is none.
    static func note(on responses: [NodeResponse<Void>], of deployment: Deployment) -> String? {
        let forgetful = zip(deployment.nodes, responses).filter { $1.votingStatus?.identity.keepsAppendOnlyFile == false }
        guard !forgetful.isEmpty else { return nil }
        return "\(forgetful.map { NodeRow.label(of: $0.0) }.joined(separator: ", ")) \(risk); run \(remedy)"
    }
}
