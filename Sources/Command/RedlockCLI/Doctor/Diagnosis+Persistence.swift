import RedlockNode

/// The doctor's checks of what a server keeps through a restart.
extension Diagnosis {
    var persistence: [Finding] { restartSafety + unexaminedFiles + failedFiles + unreplayedFiles + slowDisks }

    // MARK: Locks

    private var restartSafety: [Finding] {
        let isQuarantineOn = deployment.quarantine != nil
        let risks = nodeFindings { node in
            guard isThrowaway(node) else { return isQuarantineOn || node.server == nil ? nil : Self.findingWithoutQuarantine(about: node) }
            let warning = NodeWarning.throwaway
            return Finding(.persistence, .warning, "is a throwaway server, and \(warning.risk)", warning.remedy)
        }
        guard risks.isEmpty else { return risks }
        guard isQuarantineOn else { return conclude(.unknown(.persistence, "not known")) }
        return [Finding(.persistence, .ok, "restarted nodes wait before they vote, so they need not save locks")]
    }

    /// The server's persistence decides only how urgent the finding is. Nothing replaces the quarantine (A3).
    private static func findingWithoutQuarantine(about node: NodeFacts) -> Finding {
        let risk = "votes immediately after a restart, because the quarantine is off"
        let remedy = "remove --no-quarantine (or set quarantine: true), \(SharedSettings.inAllClients)"
        if let loss = node.lossInRestart { return Finding(.persistence, .error, "\(risk), and \(loss)", remedy) }
        let hidesSyncs = node.file.syncPolicy == nil || node.file.syncsDuringRewrite == nil
        if let doubt = node.doubtAboutRestart ?? (hidesSyncs ? "does not report how often it saves" : nil) {
            return Finding(.persistence, .warning, "\(risk), and \(doubt)", remedy)
        }
        return .note(
            .persistence, risk, remedy,
            why: "It saves and replays every write, but two clients can hold the same lock if it ever starts without its whole file.")
    }

    // MARK: The append-only file

    private var unexaminedFiles: [Finding] {
        nodeFindings { node in
            guard node.server?.keepsAppendOnlyFile == true, let doubt = node.doubtAboutRestart else { return nil }
            return .unknown(.persistence, doubt: "whether a restart keeps jobs and fences, because a node \(doubt)")
        }
    }

    private var failedFiles: [Finding] {
        fileFindings { node in
            guard node.file.isWritten == false else { return nil }
            return .note(
                .persistence, "has failed to write or rewrite its append-only file",
                "before it restarts, export the jobs, repair what its log reports, such as a full disk, and run `BGREWRITEAOF`",
                why: "A restart loses the jobs and other data that are not in the file.")
        }
    }

    private var unreplayedFiles: [Finding] {
        fileFindings { node in
            guard node.file.isReplayed == false else { return nil }
            let rules = AppendOnlyFile.defaultUserRules
            return .note(
                .persistence, "can lose locks and cooldowns in a restart, because its default user may not write",
                node.onEachServer(
                    "once no client logs in as that user, `ACL SETUSER \(rules)`, "
                        + "and change its line in redis.conf or the ACL file to `user \(rules)`"),
                why: "Many versions load the append-only file with that user's rights, and then skip the writes of scripts.")
        }
    }

    private var slowDisks: [Finding] {
        fileFindings { node in
            guard let count = node.file.delayedSyncs, count > 0 else { return nil }
            return .note(
                .persistence, "has had to wait for its disk (aof_delayed_fsync is \(count))",
                "give it a faster disk if the count still rises",
                why: "A server doesn't respond while it waits for its disk, so calls can fail.")
        }
    }

    private func fileFindings(_ judge: (NodeFacts) -> Finding?) -> [Finding] {
        nodeFindings { $0.server?.keepsAppendOnlyFile == true ? judge($0) : nil }
    }
}

extension NodeFacts {
    /// What shows that a restart can lose locks, to follow the node's name; nil if nothing does.
    fileprivate var lossInRestart: String? {
        guard let keepsFile = server?.keepsAppendOnlyFile else { return nil }
        if !keepsFile { return "forgets its locks" }
        if file.isWritten == false { return "has failed to save its locks" }
        if file.isReplayed == false { return "may not load its saved locks" }
        if let policy = file.syncPolicy, policy != "always" { return "may forget its newest locks: appendfsync \(NodeFault.safe(policy))" }
        return file.syncsDuringRewrite == false ? "may forget its newest locks: no-appendfsync-on-rewrite yes" : nil
    }

    /// What keeps the doctor from seeing whether a clean restart keeps the data, to follow the node's name; nil if nothing does.
    fileprivate var doubtAboutRestart: String? {
        if server?.keepsAppendOnlyFile == nil || file.isWritten == nil { return "does not report whether it saves its data (in INFO)" }
        guard file.isReplayed == nil else { return nil }
        return "does not tell this user whether the default user has the rights to load its data (ACL DRYRUN needs an administrator)"
    }
}
