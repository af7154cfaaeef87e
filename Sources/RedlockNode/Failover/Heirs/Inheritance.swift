// The problem: a new primary pauses because it may lack locks. After a planned failover it lacks none, but nobody can see
// that on the new primary alone.
//
// The idea: ask the former primary. If it has become a replica of the new one by a partial synchronization, both show its
// old replication id as `master_replid2`, and the same offset at which that history ended. The new primary then has all
// that the former one had at that moment, and the former one can write no more. Such a server is an *heir* (F6).
//
// That moment may come too late, though. A primary that is demoted first can load a snapshot of its own lagging replica,
// which rewinds it under its old replication id. So every byte that it has read since its term must be a byte of the heir's
// own stream. Its backlog could not show that, because trimming moves the backlog's start just as a snapshot does.
//
// An example: A has the id `a`, and `FAILOVER` stops its writes at offset 900. B is promoted with the id `b`, and A follows
// it up to offset 1000. Both report `master_replid:b`, `master_replid2:a` and `second_repl_offset:901`, and A has read 100
// bytes. Had A written up to 950, it would have had to read a snapshot too.
//
// A server can follow only one successor in this way, so no term has two heirs.

/// The conditions of rule F6 which show that a new primary has all data of a former one. A pure value, which
/// `redlock-chaos heirs` tests against real servers.
package struct Inheritance {
    private let former: ServerIdentity
    private let heir: ServerIdentity

    /// - Parameters:
    ///   - former: the former primary, as it described itself during its term.
    ///   - heir: the new primary.
    package init(from former: ServerIdentity, to heir: ServerIdentity) {
        self.former = former
        self.heir = heir
    }

    /// Checks what the new primary says.
    package func checkHeir() throws(HeirObstacle) {
        let history = heir.history
        guard history.isComplete else { throw .hiddenReplication }
        guard history.previousID == former.replicationID, history.id != history.previousID else { throw .otherHistory }
        // A primary that restarts from a snapshot shows the same ids, and has forgotten a term of its own.
        guard heir.wasReplica else { throw .otherHistory }
    }

    /// Checks the former primary's `INFO`.
    package func checkFormerPrimary(_ info: ServerInfo) throws(HeirObstacle) {
        // A restart may have loaded an old snapshot, which does fit the heir.
        guard info["run_id"] == former.runID else { throw .formerRestarted }
        let history = ReplicationHistory(info)
        guard history.isComplete else { throw .hiddenReplication }
        guard info["role"] == "slave", history.id == heir.history.id else { throw .notFollowing }
        guard history.previousID == heir.history.previousID, history.branchOffset == heir.history.branchOffset else { throw .lostWrites }
        guard let isReadOnly = info["slave_read_only"] else { throw .hiddenReplication }
        guard isReadOnly == "1" else { throw .formerWritable }
        try checkNoSnapshot(until: history, readOffset: info.count("slave_read_repl_offset"))
    }

    /// Checks that the former primary has read nothing since its term but the heir's stream, up to `readOffset`.
    private func checkNoSnapshot(until history: ReplicationHistory, readOffset: Int64?) throws(HeirObstacle) {
        guard let readInTerm = former.history.bytesRead, let sentInTerm = former.history.bytesSent else { throw .hiddenReplication }
        guard let read = history.bytesRead, let sent = history.bytesSent else { throw .hiddenReplication }
        guard let readOffset, let branchOffset = history.branchOffset, branchOffset > 0 else { throw .hiddenReplication }
        // `CONFIG RESETSTAT` erases a snapshot's bytes, and shows only in a counter that was above 0. Every primary that has
        // a replica has served a synchronization. The bytes stand in for that after an earlier reset, or a promotion.
        let servedInTerm = former.history.synchronizations
        guard servedInTerm > 0 || sentInTerm > 0 || readInTerm > 0 else { throw .possibleSnapshot }
        guard history.synchronizations >= servedInTerm, sent >= sentInTerm else { throw .possibleSnapshot }
        let streamLength = readOffset - (branchOffset - 1)
        guard read - readInTerm == streamLength else { throw .possibleSnapshot }
    }
}
