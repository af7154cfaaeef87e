import CommandOutput
import Redlock

/// The output of `redlock jobs` with `--export` or `--import`.
struct JobTransferReport: Report {
    enum Verdict: String, Encodable { case exported, imported, incomplete }

    /// What has become of one job.
    enum Result: String, Encodable {
        case exported, stored
        /// The nodes had the same already, or something later.
        case kept
        /// The job had only a cooldown, and that no longer applies.
        case leftOut = "left_out"
        /// Fewer nodes than a quorum have the job.
        case lacking
    }

    struct Row: Encodable {
        let job: String
        let result: Result
        let detail: String
    }

    let verdict: Verdict
    let quorum: Int
    let counts: [String: Int]
    let jobs: [Row]
    let nodes: [NodeRow]
    let note: String?

    init(exported merges: [JobMerge], nodes: [NodeRow], quorum: Int, note: String?) {
        verdict = .exported
        jobs = merges.map { Row(job: $0.job.name, result: .exported, detail: Self.contents(of: $0)) }
        counts = ["jobs": jobs.count]
        self.nodes = nodes
        self.quorum = quorum
        let running = merges.filter(\.mayBeHeld).map { Escaping.name($0.job.name) }
        let others = running.count > 1 ? " and \(running.count - 1) more" : ""
        let unfinished = running.first.map {
            "a run is under way for \($0)\(others); export again after it, or the file will be missing its result"
        }
        self.note = Self.joined(note, unfinished)
    }

    /// - Parameters:
    ///   - before: the jobs as they were read before the first write.
    ///   - after: the same jobs as they were read last.
    init(before: [JobMerge], after: [JobMerge], nodes: [NodeRow], quorum: Int, note: String?) {
        let jobs = zip(before, after).map { before, after in
            guard after.isOnQuorum else {
                return Row(job: after.job.name, result: .lacking, detail: after.obstacle ?? "too few nodes have accepted it")
            }
            let isStored = nodes.indices.contains { before.isLacking(onNode: $0) && !after.isLacking(onNode: $0) }
            let result: Result = after.job.isEmpty ? .leftOut : isStored ? .stored : .kept
            return Row(job: after.job.name, result: result, detail: Self.contents(of: after))
        }
        var counts = ["jobs": jobs.count]
        for result in Self.resultsOfImport { counts[result.rawValue] = jobs.count { $0.result == result } }
        verdict = jobs.contains { $0.result == .lacking } ? .incomplete : .imported
        self.jobs = jobs
        self.counts = counts
        self.nodes = nodes
        self.quorum = quorum
        let hasMissedNode = verdict == .imported && nodes.contains { $0.lackingJobs != 0 }
        let repetition = "repeat the import when every node can accept it, or the loss of another node can make jobs run again"
        self.note = Self.joined(hasMissedNode ? repetition : nil, note)
    }

    /// The notes that apply, one on each line; nil if none does.
    private static func joined(_ notes: String?...) -> String? {
        let lines = notes.compactMap(\.self)
        return lines.isEmpty ? nil : lines.joined(separator: "\n")
    }

    private static let resultsOfImport: [Result] = [.stored, .kept, .leftOut, .lacking]

    private static func contents(of merge: JobMerge) -> String {
        let parts = [
            merge.job.record.map { $0.isRetired ? "record, retired" : "record" }, merge.job.cooldown.map { _ in "cooldown" },
            merge.omission.map { "cooldown left out, because \($0)" },
        ]
        return parts.compactMap(\.self).joined(separator: ", ")
    }

    func lines(width: Int) -> [String] {
        var table = Table(ofNames: ["JOB", "RESULT", "DETAIL"])
        for row in jobs { table.add([Escaping.argument(row.job), row.result.rawValue, row.detail]) }
        return table.lines() + sentences.flatMap { wrapped($0, width: width) }
    }

    /// All but the table: what is wrong with a node, the note, and the summary.
    var sentences: [String] {
        let gaps = nodes.compactMap { node -> String? in
            guard let lacking = node.lackingJobs, lacking > 0 else { return nil }
            return "\(NodeRow.label(of: node.node)) is missing \(lacking) of the jobs\(node.reason.map { ": it \($0)" } ?? "")"
        }
        let notes = (note ?? "").split(separator: "\n").map { "note: \($0)" }
        return nodes.remarks + gaps + notes + [summary]
    }

    private var summary: String {
        let total = "\(jobs.count) \(jobs.count == 1 ? "job" : "jobs")"
        guard verdict != .exported else { return "exported \(total)" }
        let results = Self.resultsOfImport.map { "\(counts[$0.rawValue] ?? 0) \($0.rawValue.replacing("_", with: " "))" }
        let complete = NodeShare(nodes.count { $0.lackingJobs == 0 }, of: nodes.count)
        return "\(total): \(results.joined(separator: ", ")); complete on \(complete)"
    }
}
