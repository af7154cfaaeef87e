import CommandOutput
import Foundation
import Redlock
import RedlockCore
import RedlockNode

/// Moves jobs between the nodes and a ``JobFile``. Unlike a client, it needs no votes, so it also works on paused nodes.
struct JobTransfer {
    private let nodes: NodeConnections
    private var survey: JobSurvey
    /// For each node, why its latest writes have failed.
    private var writeFaults: [NodeFault?]
    private var deployment: Deployment { nodes.deployment }

    /// How often a job is written, while other processes change its keys in between.
    private static let mostWrites = 3

    init(_ deployment: Deployment) {
        nodes = NodeConnections(deployment)
        survey = JobSurvey(nodes)
        writeFaults = deployment.nodes.map { _ in nil }
    }

    // MARK: Export

    /// Writes all jobs to `path`.
    mutating func export(to path: String) async throws(CommandFailure) -> JobTransferReport {
        let progress = ProgressLine()
        defer { progress.end() }
        let found = await survey.findJobs(atMost: JobFile.jobLimit)
        guard found.count <= JobFile.jobLimit else { throw Self.failure(.tooLarge, of: "the export", ExitStatus.usage) }
        progress.show("reading \(found.count) jobs")
        let merges = await merge(found.names.map { StoredJob(name: $0) }).filter { !$0.job.isEmpty }
        progress.end()
        guard survey.isComplete else { throw tooFewNodes("nothing was exported") }
        let scope = ExportScope(jobs: merges.map(\.job), prefix: writtenPrefix, prefixEndings: found.prefixEndings)
        if let refusal = scope.refusal(isToFile: path != JobFile.standardStream) { throw CommandFailure(ExitStatus.notObtained, refusal) }
        let text: String
        do throws(JobFile.Fault) { text = try JobFile.text(of: merges.map(\.job)) } catch {
            throw Self.failure(error, of: "the export", ExitStatus.usage)
        }
        if path == JobFile.standardStream {
            try StandardOutput.write(text: text)
        } else {
            try await refuseLoss(ofFileAt: path, replacedBy: merges.map(\.job))
            do throws(JobFile.Fault) { try JobFile.write(text, to: path) } catch {
                throw Self.failure(error, of: Escaping.path(path, or: "the file of --export"), ExitStatus.output)
            }
        }
        return JobTransferReport(exported: merges, nodes: survey.nodeRows, quorum: deployment.quorum, note: scope.note)
    }

    /// Throws if `path` has anything that a new export would not have, because the file may be its only copy.
    private mutating func refuseLoss(ofFileAt path: String, replacedBy jobs: [StoredJob]) async throws(CommandFailure) {
        guard OutputFile.hasContents(at: path) else { return }
        func refusal(_ cause: String, remedy: String) -> CommandFailure {
            CommandFailure(ExitStatus.notObtained, "\(Escaping.name(path)) was not replaced, because \(cause); \(remedy)")
        }
        guard let saved = try? JobFile.jobs(in: JobFile.read(from: path), prefix: deployment.prefix) else {
            throw refusal("it cannot be read as an export", remedy: "export to a new file, or to standard output with --export -")
        }
        // A process may have restored a record since the export was read.
        let recorded = Set(jobs.filter { $0.record != nil }.map { Array($0.name.utf8) })
        let lost = await merge(saved).filter { $0.isAheadOfNodes || ($0.job.record != nil && !recorded.contains(Array($0.job.name.utf8))) }
        guard survey.isComplete else { throw tooFewNodes("nothing was exported") }
        guard let first = lost.first else { return }
        let others = lost.count > 1 ? " and \(lost.count - 1) more" : ""
        throw refusal(
            "it has data for \(Escaping.name(first.job.name))\(others) that the nodes don't have",
            remedy: "export to a new file, or import this one first if it belongs to this prefix")
    }

    /// The prefix as an operator writes it, without a voter's tag.
    private var writtenPrefix: String {
        String(decoding: deployment.prefix.utf8.dropFirst(deployment.endpoints.first?.voter?.firstTag.utf8.count ?? 0), as: UTF8.self)
    }

    // MARK: Import

    /// Parses a whole file. Call this before connecting, so that a wrong file is refused at once.
    static func jobs(at path: String, prefix: String) throws(CommandFailure) -> [StoredJob] {
        do throws(JobFile.Fault) { return try JobFile.jobs(in: JobFile.read(from: path), prefix: prefix) } catch {
            let source = path == JobFile.standardStream ? "standard input" : Escaping.path(path, or: "the file of --import")
            throw failure(error, of: source, ExitStatus.usage)
        }
    }

    /// Merges the jobs into every node that answers, and reports what was read back.
    mutating func store(_ jobs: [StoredJob]) async throws(CommandFailure) -> JobTransferReport {
        let progress = ProgressLine()
        defer { progress.end() }
        let before = await merge(jobs)
        guard survey.isComplete else { throw tooFewNodes("nothing was imported") }
        var merges = before
        for _ in 0..<Self.mostWrites {
            let pending = merges.indices.filter { !merges[$0].isOnAllReadNodes }
            if pending.isEmpty { break }
            progress.show("storing \(pending.count) jobs")
            await write(pending.map { merges[$0] })
            let readBack = await merge(pending.map { jobs[$0] })
            guard survey.isComplete else { throw tooFewNodes("the import may be incomplete; repeat it") }
            for (index, merge) in zip(pending, readBack) { merges[index] = merge }
        }
        var rows = survey.nodeRows
        for index in rows.indices {
            let lacking = merges.count { $0.isLacking(onNode: index) }
            rows[index].lackingJobs = survey.faults[index] == nil ? lacking : nil
            if lacking > 0 { rows[index].reason = writeFaults[index]?.detail ?? rows[index].reason }
        }
        return JobTransferReport(before: before, after: merges, nodes: rows, quorum: deployment.quorum, note: survey.persistenceNote)
    }

    private mutating func write(_ merges: [JobMerge]) async {
        let (prefix, usesScripts) = (deployment.prefix, deployment.usesScripts)
        let responses = await nodes.query { node, _ throws(NodeFault) in
            let writes = merges.flatMap { $0.writes(onNode: node.id.index) }
            let needsScript = usesScripts && writes.contains { $0.old != nil }
            let load = needsScript ? [["SCRIPT", "LOAD", LockScripts.replaceWithOptions.source].asBytes] : []
            let commands = load + writes.map { Self.command(for: $0, under: prefix, usesScripts: usesScripts) }
            let replies = try await node.replies(inBatchesTo: commands)
            for case .error(let text) in replies { throw NodeFault(errorReply: text, of: node.spelling) }
        }
        writeFaults = responses.map(\.fault)
    }

    private static func command(for write: JobMerge.Write, under prefix: String, usesScripts: Bool) -> [[UInt8]] {
        let key = prefix + write.name
        let value = [write.new] + (write.expiresAtMs.map { ["PXAT", "\($0)"].asBytes } ?? [])
        guard let old = write.old else { return ["SET", key].asBytes + value + ["NX"].asBytes }
        guard usesScripts else { return ["SET", key].asBytes + value + ["IFEQ"].asBytes + [old] }
        return ["EVALSHA", LockScripts.replaceWithOptions.digest, "1", key].asBytes + [old] + value
    }

    // MARK: Reading

    /// Merges each job with what the nodes have. Returns none if no node answers.
    private mutating func merge(_ jobs: [StoredJob]) async -> [JobMerge] {
        guard let (keys, timeMs, _) = await survey.readKeys(of: jobs.map(\.name)) else { return [] }
        var merges = zip(jobs, keys).map { JobMerge($0, nodes: $1, at: timeMs) }
        let released = await survey.findReleased(among: merges.map { ($0.job.name, $0.job.cooldown) })
        for index in released { merges[index].omitCooldown(because: "`redlock release` has ended it") }
        return merges
    }

    private func tooFewNodes(_ consequence: String) -> CommandFailure {
        let reasons = survey.nodeRows.remarks.map { "  \($0)" }
        return CommandFailure(status: ExitStatus.unavailable, messages: ["too few nodes were read, so \(consequence)"] + reasons)
    }

    private static func failure(_ fault: JobFile.Fault, of subject: String, _ status: Int32) -> CommandFailure {
        CommandFailure(status, "\(subject) \(fault.text)")
    }
}
