import CommandOutput
import RedlockNode

/// The doctor's check of scheduled jobs and cooldowns.
extension Diagnosis {
    /// A warning for each job that needs attention. There is no finding if the doctor has come across no job.
    var jobFindings: [Finding] {
        guard !jobs.isEmpty else { return [] }
        let problems = jobs.compactMap { job in
            job.problem.map { Finding(.jobs, .warning, "\(Escaping.name(job.job)) \($0)", job.remedy) }
        }
        let isKnown = jobs.allSatisfy { $0.doubt == nil }
        let summary = "\(isKnown ? "no problem" : "no known problem") with the \(jobs.count) that were found; `redlock jobs` shows all"
        return ok(.jobs, summary, doubt: isKnown ? nil : summary, unless: problems) + jobPersistence
    }

    private var jobPersistence: [Finding] {
        nodeFindings { node in
            guard let server = node.server else { return nil }
            switch server.keepsAppendOnlyFile {
            case true?: return nil
            case false?:
                return .note(.jobs, JobPersistence.risk, JobPersistence.remedy, why: "Only an append-only file keeps the latest run.")
            case nil: return .unknown(.jobs, doubt: "whether a restart keeps the jobs, because INFO is missing aof_enabled")
            }
        }
    }
}
